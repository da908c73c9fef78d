/**
 * The test kit: a whole cluster in one process, on virtual time. Nothing happens between calls.
 * Each call either acts immediately or advances time.
 */

import type { MembershipResult } from "../../model/cluster-status";
import type { CommandResult } from "../../model/command";
import type { RequestError } from "../../model/errors";
import { textToKey } from "../../model/key";
import {
  type Address,
  type KeyValue,
  type MembershipChange,
  type NodeId,
  nodeId,
  type SnapshotInfo,
} from "../../model/types";
import type { KvProjection } from "../../store/kv/kv-projection";
import type { SimulatedNode } from "../node/node";
import { type ClusterOptions, SimulatedCluster, simulatedSnapshotSettings } from "./cluster";
import { NodeUnavailableError, PendingRequest, trusted } from "./pending-request";
import { type Condition, toCommand, type WriteCall } from "./write-call";

/** Default request timeout, in virtual time. */
const REQUEST_TIMEOUT_MS = 2000;
/** Default time to wait for an election, in virtual time. */
const ELECTION_MS_MAX = 10_000;

export interface RequestOptions {
  /** The target node. Defaults to the leader, or else the first running node. */
  readonly on?: NodeRef;
  readonly timeoutMs?: number;
}

export interface WriteOptions extends RequestOptions {
  readonly condition?: Condition;
  readonly idempotencyKey?: string;
}

/** A node or its 1-based `host` number, which is its ID unless nodes have names. */
export type NodeRef = SimulatedNode | number;

export interface SimulationOptions extends ClusterOptions {
  /** Number of applied entries after which a node takes a snapshot and truncates its log. */
  readonly snapshotEntries?: number;
}

/** Starts a cluster of `nodes` nodes. `seed` determines all random choices. */
export function simulate({ snapshotEntries, ...options }: SimulationOptions): Simulation {
  const { compaction = simulatedSnapshotSettings } = options;
  const settings = snapshotEntries === undefined ? compaction : { ...compaction, snapshotEntries };
  const simulation = new Simulation(new SimulatedCluster({ ...options, compaction: settings }));
  simulation.cluster.boot();
  return simulation;
}

export class Simulation {
  constructor(readonly cluster: SimulatedCluster) {}

  get nodes(): readonly SimulatedNode[] {
    return this.cluster.nodes;
  }
  /** Virtual time since the start. */
  get nowMs(): number {
    return this.cluster.clock.nowMs;
  }

  node(ref: NodeRef): SimulatedNode {
    return typeof ref === "number" ? this.cluster.node(nodeId(ref)) : ref;
  }

  /** Advances virtual time by `ms`. */
  run(ms: number): void {
    this.cluster.run(ms);
  }

  /** Advances time until `condition` holds. Throws if that takes longer than `ms`. */
  until(condition: () => boolean, ms: number = ELECTION_MS_MAX): void {
    if (!this.cluster.runUntil(condition, ms)) throw new Error(`not within ${ms} ms: ${condition}`);
  }

  /** Waits for a leader that is not in `except` and returns it. Throws if none is elected. */
  leader({ except = [] }: { readonly except?: readonly NodeRef[] } = {}): SimulatedNode {
    const excluded = except.map((ref) => this.node(ref));
    const leaderNow = () => {
      const leader = this.cluster.leader();
      return leader !== null && !excluded.includes(leader) ? leader : null;
    };
    this.until(() => leaderNow() !== null);
    const leader = leaderNow();
    if (leader === null) throw new Error("no leader was elected");
    return leader;
  }

  /** Returns all nodes except the given ones. */
  others(...refs: readonly NodeRef[]): readonly SimulatedNode[] {
    const given = refs.map((ref) => this.node(ref));
    return this.nodes.filter((node) => !given.includes(node));
  }

  /** Sets a key to a text value. */
  set(key: string, text: string, options: WriteOptions = {}): PendingRequest<CommandResult> {
    return this.submit(
      { op: "set", value: { kind: "text", text }, ...written(key, options) },
      options,
    );
  }

  delete(key: string, options: WriteOptions = {}): PendingRequest<CommandResult> {
    return this.submit({ op: "delete", ...written(key, options) }, options);
  }

  submit(written: WrittenCommand, options: RequestOptions = {}): PendingRequest<CommandResult> {
    const { timeoutMs = REQUEST_TIMEOUT_MS } = options;
    const command = toCommand({ ...written, key: textToKey(written.key) });
    return this.#request<CommandResult>(options, (node, settle) =>
      node.ask<CommandResult | RequestError>(settle, (actor, answer) =>
        actor.parts.proposals.propose(command, trusted(timeoutMs), answer),
      ),
    );
  }

  /** Performs a linearizable read. The result is null if the key is absent. */
  get(key: string, options: RequestOptions = {}): PendingRequest<FoundItem | null> {
    const { timeoutMs = REQUEST_TIMEOUT_MS } = options;
    return this.#request<FoundItem | null>(options, (node, settle) =>
      node.ask<FoundItem | RequestError | null>(settle, (actor, answer) =>
        actor.handle.execute({ kind: "catchUp" }, trusted(timeoutMs), (error) => {
          const item = node.running?.projection.get(textToKey(key));
          answer(error ?? (item ? { ...item, key } : null));
        }),
      ),
    );
  }

  /** Takes a snapshot on a node. The result describes its newest snapshot. */
  takeSnapshot(on: NodeRef, timeoutMs: number = REQUEST_TIMEOUT_MS): PendingRequest<SnapshotInfo> {
    return this.#request<SnapshotInfo>({ on }, (node, settle) =>
      node.ask<SnapshotInfo | RequestError>(settle, (actor, answer) =>
        actor.handle.execute({ kind: "snapshot" }, trusted(timeoutMs), answer),
      ),
    );
  }

  /** Starts a new node. A named one joins by itself, and any other needs `addMember`. */
  join(): SimulatedNode {
    const node = this.cluster.addNode();
    this.boot(node);
    return node;
  }

  /** Adds a node as a learner. With `stays`, it is not promoted automatically. */
  addMember(ref: NodeRef, options: RequestOptions & { readonly stays?: boolean } = {}) {
    const { address: peerAddress, id } = this.node(ref);
    const { stays = false } = options;
    return this.changeMembers({ kind: "add", id, peerAddress, stays }, options);
  }

  /** Removes a member. `force` allows it even if the remaining reachable voters lack a quorum. */
  removeMember(ref: NodeRef, options: RequestOptions & { readonly force?: boolean } = {}) {
    const { force = false } = options;
    return this.changeMembers({ kind: "remove", id: this.node(ref).id, force }, options);
  }

  /** Promotes a learner to a voter. */
  promote(ref: NodeRef, options: RequestOptions = {}): PendingRequest<MembershipResult> {
    return this.changeMembers({ kind: "promote", id: this.node(ref).id }, options);
  }

  /** Changes the membership, as `PUT /v1/cluster/members/{id}` does. */
  changeMembers(
    change: MembershipChange,
    options: RequestOptions = {},
  ): PendingRequest<MembershipResult> {
    const { timeoutMs = REQUEST_TIMEOUT_MS } = options;
    return this.#request<MembershipResult>(options, (node, settle) =>
      node.ask<MembershipResult | RequestError>(settle, (actor, answer) =>
        actor.handle.execute({ kind: "changeMembers", change }, trusted(timeoutMs), answer),
      ),
    );
  }

  /** Transfers leadership to `to`, or to the best voter if null. The result is the new leader. */
  transfer(to: NodeRef | null, options: RequestOptions = {}): PendingRequest<NodeId> {
    const { timeoutMs = REQUEST_TIMEOUT_MS } = options;
    const target = to === null ? null : this.node(to).id;
    return this.#request<NodeId>(options, (node, settle) =>
      node.ask<NodeId | RequestError>(settle, (actor, answer) =>
        actor.handle.execute(
          { kind: "transferLeadership", to: target },
          trusted(timeoutMs),
          answer,
        ),
      ),
    );
  }

  /** Restarts a node at a new address with the same disk. */
  move(ref: NodeRef, address: Address): void {
    const node = this.node(ref);
    this.kill(node);
    this.cluster.rehouse(node, address);
    this.boot(node);
  }

  /** Reads a key's text from a node's local, possibly stale state. Returns null if absent. */
  textAt(ref: NodeRef, key: string): string | null {
    const value = this.node(ref).running?.projection.get(textToKey(key))?.value;
    return value?.kind === "text" ? value.text : null;
  }

  /** Kills the process. Unsynced writes remain readable. */
  kill(ref: NodeRef): void {
    this.cluster.act(() => this.node(ref).kill());
  }

  /** Cuts the power. The seed determines whether unsynced writes are kept, lost or torn. */
  losePower(ref: NodeRef): void {
    this.cluster.act(() => this.node(ref).losePower());
  }

  /** Starts a node if it is down. */
  boot(ref: NodeRef): void {
    this.cluster.act(() => this.node(ref).boot());
  }

  /** Kills the process and erases its disk. */
  wipe(ref: NodeRef): void {
    this.cluster.act(() => this.node(ref).wipe());
  }

  /** Simulates SIGSTOP. `resume` simulates SIGCONT. */
  pause(ref: NodeRef): void {
    this.cluster.act(() => this.node(ref).pause());
  }
  resume(ref: NodeRef): void {
    this.cluster.act(() => this.node(ref).resume());
  }

  /** Partitions the network into groups. Nodes that are in no group are isolated. */
  partition(...groups: readonly (readonly NodeRef[])[]): void {
    const ids = groups.map((group) => group.map((ref) => this.node(ref).host));
    const alone = this.others(...groups.flat()).map(({ host }) => [host]);
    this.cluster.act(() => this.cluster.network.partition([...ids, ...alone]));
  }

  /** Cuts one node off from all others. */
  isolate(ref: NodeRef): void {
    this.partition(this.others(ref), [ref]);
  }

  /** Drops all traffic in one direction. */
  cut(from: NodeRef, to: NodeRef): void {
    this.cluster.act(() => this.cluster.network.cut(this.node(from).host, this.node(to).host));
  }

  /** Restores all connectivity. */
  heal(): void {
    this.cluster.act(() => this.cluster.network.heal());
  }

  /** Whether all running nodes have applied the same log and have the same state. */
  get isAgreed(): boolean {
    const states = this.nodes.flatMap(({ running, witness }) =>
      running
        ? [`${witness.lastIndex} ${running.actor.appliedIndex} ${readStateHash(running)}`]
        : [],
    );
    return new Set(states).size === 1;
  }

  #request<Answer>(
    { on }: RequestOptions,
    send: (node: SimulatedNode, settle: (end: Answer | RequestError | string) => void) => void,
  ): PendingRequest<Answer> {
    const node = on === undefined ? this.#anyNode() : this.node(on);
    return new PendingRequest<Answer>(this.cluster, (settle) =>
      this.cluster.act(() => send(node, (end) => settle(toResult(end, node.host)))),
    );
  }

  #anyNode(): SimulatedNode {
    const running = this.nodes.find(({ running }) => running !== null);
    return this.cluster.leader() ?? running ?? this.node(1);
  }
}

const readStateHash = ({ projection }: { readonly projection: KvProjection }) =>
  projection.hasUnfinishedEntry ? "unfinished" : projection.stateHash;

/** The test kit uses text keys in commands and items. */
type WrittenCommand = WriteCall<string>;
type FoundItem = Omit<KeyValue, "key"> & { readonly key: string };

const written = (key: string, { condition, idempotencyKey }: WriteOptions) => ({
  key,
  condition: condition ?? null,
  idempotencyKey: idempotencyKey ?? null,
});

/** Converts a refused or lost request to an error. */
function toResult<Answer>(end: Answer | RequestError | string, id: NodeId): Answer | Error {
  if (typeof end === "string") return new NodeUnavailableError(`node ${id}: ${end}`);
  return end;
}
