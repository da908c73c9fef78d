/**
 * What follows from the cluster's members outside of Raft: which nodes are dialled and where,
 * callers that wait for a new member, and the end of a removed node.
 */
import {
  configurationAt,
  isMember,
  isRemoved,
  trustedConfiguration,
} from "../../machines/raft/context";
import type { Hello } from "../../model/messages";
import type { Address, Member, NodeId } from "../../model/types";
import { membersOf } from "../../model/types";
import type { Clock } from "../clock";
import type { Peer, Transport } from "../links/transport";
import type { Module } from "../module";
import type { RaftHost, RoleStatus } from "../raft-host";
import type { Deadline, Deadlines } from "../requests/deadlines";

interface Waiter {
  readonly id: NodeId;
  readonly deadline: Deadline;
  readonly settle: (isSettled: boolean) => void;
}

export interface MembershipOptions {
  readonly id: NodeId;
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly transport: Pick<Transport, "disconnect" | "links" | "setPeers">;
  readonly givenAddresses?: ReadonlyMap<NodeId, Address> | undefined;
  readonly host: Pick<RaftHost, "configuration" | "context">;
  /** This node was removed, and that is committed; called once. */
  onRemoved(): void;
}

export class Membership implements Module {
  readonly #options: MembershipOptions;
  /** The addresses that nodes announce in their greetings. They count more than any log. */
  readonly #announced = new Map<NodeId, Address>();
  /** Their addresses by their own logs, for nodes that this log does not know. */
  readonly #introduced = new Map<NodeId, Address>();
  /**
   * Where an operator says that members are, who may all have moved at once. It counts more than
   * the log until a leader is known. It only says where to dial: whose votes and acknowledgements
   * count is decided by the ids and disks in the log, which each greeting must show.
   */
  readonly #given: Map<NodeId, Address>;
  readonly #waiters = new Set<Waiter>();
  #dialled = "";
  #hasStarted = false;
  #isOver = false;

  constructor(options: MembershipOptions) {
    this.#options = options;
    this.#given = new Map(options.givenAddresses);
  }

  /** The transport has started, so peers can be dialled. */
  onListening(): void {
    this.#hasStarted = true;
    this.onChanged();
  }

  /**
   * Dials every member, and nodes that have greeted this one though its log does not know them: a
   * node that was away while others joined needs their votes, and they need its vote (Thesis §4.1).
   */
  #dial(): void {
    if (!this.#hasStarted || this.#isOver) return;
    const { host, id: own, transport } = this.#options;
    const members = this.#notYetGone().map(({ id, peerAddress }) => [id, peerAddress] as const);
    // Of what is said twice of a node the last holds.
    const addresses = new Map([
      ...this.#introduced,
      ...members,
      ...this.#given,
      ...this.#announced,
    ]);
    const peers: readonly Peer[] = [...addresses]
      .filter(([id]) => id !== own && !isRemoved(host.context, id))
      .map(([id, address]) => ({ id, address }))
      .sort((a, b) => a.id - b.id);
    const dialled = JSON.stringify(peers);
    if (dialled === this.#dialled) return;
    this.#dialled = dialled;
    transport.setPeers(peers);
  }

  /**
   * The members of all configurations from the committed one on, the latest last, because a leader
   * needs the answers of removed members until their removal is committed.
   */
  #notYetGone(): readonly Member[] {
    const { configurations, commitIndex } = this.#options.host.context;
    const committed = configurationAt(this.#options.host.context, commitIndex).index;
    const inQuestion = configurations.filter(({ index }) => index >= committed);
    return inQuestion.flatMap(({ configuration }) => membersOf(configuration));
  }

  onPeerMet({ configuredAddress, nodeId, peerAddress }: Hello): void {
    put(this.#announced, nodeId, peerAddress);
    put(this.#introduced, nodeId, configuredAddress);
    this.#dial();
  }

  /** Once a leader is known, the log's addresses apply, unless a member was found elsewhere. */
  onRoleChanged({ leaderId }: Pick<RoleStatus, "leaderId">): void {
    if (leaderId === null || this.#given.size === 0) return;
    const links = this.#options.transport.links();
    for (const [id, address] of this.#given) {
      const link = links.find(({ peer }) => peer === id);
      if (link?.state !== "open" || link.address !== address) this.#given.delete(id);
    }
    this.#dial();
  }

  /** A node that is no member and was lost is not looked for. */
  onUnheard(peer: NodeId): void {
    if (isMember(this.#options.host.context, peer)) return;
    this.#announced.delete(peer);
    this.#introduced.delete(peer);
    this.#dial();
  }

  /** The configuration in force is another, or is committed now. */
  onChanged(): void {
    if (!this.#hasStarted || this.#isOver) return;
    this.#dial();
    this.#hangUp();
    for (const waiter of this.#waiters) {
      if (this.#isSettled(waiter.id)) this.#end(waiter, true);
    }
    const { host, id, onRemoved } = this.#options;
    if (!isRemoved(host.context, id)) return;
    this.#isOver = true;
    onRemoved();
  }

  /** A removed node dials again, and learns of its removal by the refusal. */
  #hangUp(): void {
    const { host, transport } = this.#options;
    for (const { id } of trustedConfiguration(host.context).removed) {
      transport.disconnect(id, `node ${id} was removed`);
    }
  }

  /** Hears whether `id` has become what it was added to be, in time. */
  whenSettled(id: NodeId, timeoutMs: number, settle: (isSettled: boolean) => void): void {
    const { clock, deadlines } = this.#options;
    const isSettled = this.#isSettled(id);
    if (isSettled || this.#isOver) {
      settle(isSettled);
      return;
    }
    const deadline = deadlines.add(clock.nowMs() + timeoutMs, () => this.#end(waiter, false));
    const waiter: Waiter = { id, deadline, settle };
    this.#waiters.add(waiter);
  }

  stop(): void {
    this.#isOver = true;
    for (const waiter of this.#waiters) this.#end(waiter, false);
  }

  #isSettled(id: NodeId): boolean {
    const { learners, voters } = this.#options.host.configuration;
    const isLearner = learners.some(({ diskId, id: own, stays }) => own === id && stays && diskId);
    return isLearner || voters.some((voter) => voter.id === id);
  }

  #end(waiter: Waiter, isSettled: boolean): void {
    if (!this.#waiters.delete(waiter)) return;
    this.#options.deadlines.cancel(waiter.deadline);
    waiter.settle(isSettled);
  }
}

function put(addresses: Map<NodeId, Address>, id: NodeId, address: Address | null): void {
  if (address === null) addresses.delete(id);
  else addresses.set(id, address);
}
