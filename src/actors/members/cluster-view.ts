/** What this node knows of the others, and how `GET /cluster/status` is gathered. */

import { majority } from "../../machines/raft/context";
import type { Hello, NodeReport, PeerAnswer } from "../../model/messages";
import type { Address, ClusterId, Configuration, Member, NodeId } from "../../model/types";
import { membersOf } from "../../model/types";
import type { Clock } from "../clock";
import type { NodeLimits } from "../limits";
import type { Transport } from "../links/transport";
import type { ClusterStatus, Members, NodeStatus } from "../node-handle";
import type { Standing } from "../raft-host";
import type { PeerRequests } from "../requests/peer-requests";

interface Contact {
  report: NodeReport | null;
  apiAddress: Address | null;
  etcdUrl: string | null;
  judgesOperators?: boolean;
  sessionKey?: string | null;
}

export interface ClusterViewOptions {
  readonly id: NodeId;
  clusterId(): ClusterId;
  readonly apiAddress: Address;
  readonly etcdUrl: string | null;
  /** Where this node was told to be found, for one that its own log does not know yet. */
  readonly peerAddress: Address | null;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly limits: NodeLimits;
  readonly requests: PeerRequests;
  readonly transport: Pick<Transport, "links">;
  configuration(): Configuration;
  leaderId(): NodeId | null;
  ownReport(): NodeReport;
  /** What commands the cluster uses, and the members that hold the next level back. */
  level(): Pick<ClusterStatus, "level" | "levelHeldBackBy">;
}

/** What the log says of the configuration whose members are asked for. */
interface MembersAsked extends Pick<Members, "founders" | "index" | "isCommitted"> {
  readonly timeoutMs: number;
}

export class ClusterView {
  readonly #options: ClusterViewOptions;
  /** When each peer was last heard, by the node's clock. */
  readonly heardMs = new Map<NodeId, number>();
  readonly #contacts = new Map<NodeId, Contact>();
  /** When this node began to ask the others for votes or acknowledgements; null while it is led. */
  #askingSinceMs: number | null = null;
  #leaderId: NodeId | null = null;
  /** How often this node has come to know a leader. */
  leaderChanges = 0;

  constructor(options: ClusterViewOptions) {
    this.#options = options;
  }

  onMet(hello: Hello): void {
    const { apiAddress, etcdUrl, judgesOperators, sessionKey } = hello;
    Object.assign(this.#contact(hello.nodeId), {
      apiAddress,
      etcdUrl,
      judgesOperators,
      sessionKey,
    });
    this.heardMs.set(hello.nodeId, this.#options.clock.nowMs());
  }

  /** The session key in the last greeting of each member that this node has met. */
  sessionKeys(): readonly (string | null)[] {
    return membersOf(this.#options.configuration())
      .map(({ id }) => this.#contacts.get(id)?.sessionKey)
      .filter((key) => key !== undefined);
  }

  /** Whether the peer checks the accounts of operators, as its last greeting said. */
  judgesOperators(id: NodeId): boolean {
    return this.#contacts.get(id)?.judgesOperators ?? false;
  }

  onStanding({ leaderId, state }: Pick<Standing, "leaderId" | "state">): void {
    if (state !== "follower") this.#askingSinceMs ??= this.#options.clock.nowMs();
    else if (leaderId !== null) this.#askingSinceMs = null;
    if (leaderId !== null && leaderId !== this.#leaderId) this.leaderChanges++;
    this.#leaderId = leaderId;
  }

  /** How long this node has been asking the others; null while it is led. **Units**: ms. */
  get askingMs(): number | null {
    return this.#askingSinceMs === null ? null : this.#options.clock.nowMs() - this.#askingSinceMs;
  }

  apiAddressOf(node: NodeId): Address | null {
    return node === this.#options.id
      ? this.#options.apiAddress
      : (this.#contacts.get(node)?.apiAddress ?? null);
  }

  #etcdUrlOf(node: NodeId): string | null {
    const { etcdUrl, id } = this.#options;
    return node === id ? etcdUrl : (this.#contacts.get(node)?.etcdUrl ?? null);
  }

  /** Heard from within two election timeouts, and reached; a node always hears itself. */
  isHealthy(node: NodeId): boolean {
    if (node === this.#options.id) return true;
    return this.isRecent(this.silenceMs(node)) && this.#isReached(node);
  }

  /** Whether `peer` gets what this node says: one that does not may still be heard. */
  #isReached(peer: NodeId): boolean {
    const { clock, transport } = this.#options;
    const link = transport.links().find((one) => one.peer === peer);
    if (link === undefined || link.state === "open") return true;
    return link.aliveMs !== null && this.isRecent(clock.nowMs() - link.aliveMs);
  }

  /** Whether a silence is shorter than two election timeouts. **Units**: ms. */
  isRecent(silenceMs: number | null): boolean {
    return silenceMs !== null && silenceMs <= 2 * this.#options.electionTimeoutMs;
  }

  quorum(): ClusterStatus["quorum"] {
    const { voters } = this.#options.configuration();
    const reachable = voters.filter(({ id }) => this.isHealthy(id)).length;
    return { voters: voters.length, needed: majority(voters.length), reachable };
  }

  /** The healthy members, this node among them. */
  reachable(): readonly NodeId[] {
    return membersOf(this.#options.configuration())
      .map(({ id }) => id)
      .filter((id) => this.isHealthy(id));
  }

  /** Asks every peer that can be reached, and answers with what came back in time. */
  async status(timeoutMs = Number.POSITIVE_INFINITY): Promise<ClusterStatus> {
    const { clusterId, configuration, id, leaderId, ownReport } = this.#options;
    const peers = membersOf(configuration()).filter((member) => member.id !== id);
    await Promise.all(peers.map((peer) => this.#askReport(peer.id, timeoutMs)));
    const { learners, voters } = configuration();
    const newcomer = this.#selfAsNewcomer();
    return {
      clusterId: clusterId(),
      term: ownReport().term,
      leaderId: leaderId(),
      quorum: this.quorum(),
      ...this.#options.level(),
      nodes: [
        ...voters.map((member) => this.#statusOf(member, true)),
        ...learners.map((member) => this.#statusOf(member, false)),
        ...(newcomer === null ? [] : [this.#statusOf(newcomer, false)]),
      ],
    };
  }

  /** A node always lists itself, though it may have to get the log first that names it. */
  #selfAsNewcomer(): Pick<Member, "id" | "peerAddress"> | null {
    const { configuration, id, peerAddress } = this.#options;
    const { learners, removed, voters } = configuration();
    const isKnown = [...voters, ...learners, ...removed].some((member) => member.id === id);
    return isKnown || peerAddress === null ? null : { id, peerAddress };
  }

  /** Who takes part and where each stands; the reports are gathered as for the status. */
  async members(asked: MembersAsked): Promise<Members> {
    const { founders, index, isCommitted, timeoutMs } = asked;
    const { clusterId, leaderId, nodes } = await this.status(timeoutMs);
    const { learners, removed, voters } = this.#options.configuration();
    const reported = new Map(nodes.map((node) => [node.id, node]));
    const standing = ({ id, peerAddress }: Member) => {
      const node = reported.get(id);
      const lastLogIndex = node?.lastLogIndex ?? null;
      return {
        id,
        peerAddress,
        apiAddress: this.apiAddressOf(id),
        etcdUrl: this.#etcdUrlOf(id),
        healthy: this.isHealthy(id),
        lastLogIndex,
      };
    };
    const members = [
      ...voters.map((voter) => ({ ...standing(voter), state: "voter" as const, stays: false })),
      ...learners.map((learner) => ({
        ...standing(learner),
        state: learner.diskId === null ? ("joining" as const) : ("learner" as const),
        stays: learner.stays,
      })),
    ];
    const gone = removed.map(({ id }) => id);
    return { clusterId, leaderId, index, isCommitted, members, removed: gone, founders };
  }

  /**
   * Waits `reportTimeoutMs` for a silent peer, and longer for one that is alive but far away. A
   * report that arrives after the wait is kept for the next status.
   */
  #askReport(peer: NodeId, timeoutMs: number): Promise<void> {
    const { clock, limits, requests } = this.#options;
    const askedMs = clock.nowMs();
    return new Promise((resolve) => {
      const timer = clock.setTimeout(() => {
        if (!this.#wasAliveAfter(peer, askedMs)) resolve();
      }, limits.reportTimeoutMs);
      const end = (answer: PeerAnswer | null) => {
        clock.clearTimeout(timer);
        if (answer?.type === "report") this.#contact(peer).report = answer.report;
        resolve();
      };
      const options = { timeoutMs: Math.min(limits.peerAnswerTimeoutMs, timeoutMs), end };
      const isSent = requests.send(peer, { type: "report" }, options);
      if (!isSent) end(null);
    });
  }

  #wasAliveAfter(peer: NodeId, atMs: number): boolean {
    const link = this.#options.transport.links().find((one) => one.peer === peer);
    return Math.max(this.heardMs.get(peer) ?? atMs, link?.aliveMs ?? atMs) > atMs;
  }

  #statusOf({ id, peerAddress }: Pick<Member, "id" | "peerAddress">, voter: boolean): NodeStatus {
    const isSelf = id === this.#options.id;
    const report = isSelf ? this.#options.ownReport() : (this.#contacts.get(id)?.report ?? null);
    const silenceMs = this.silenceMs(id);
    const healthy = this.isHealthy(id);
    return {
      id,
      apiAddress: this.apiAddressOf(id),
      peerAddress,
      // One that is silent may have led when it was last heard: what it is now is not known.
      role: healthy ? (report?.role ?? null) : null,
      healthy,
      voter,
      term: report?.term ?? null,
      commitIndex: report?.commitIndex ?? null,
      appliedIndex: report?.appliedIndex ?? null,
      lastLogIndex: report?.lastLogIndex ?? null,
      snapshotIndex: report?.snapshotIndex ?? null,
      installing: report?.installing ?? null,
      lastContactMs: isSelf ? 0 : silenceMs === null ? null : Math.round(silenceMs),
    };
  }

  /** Since `peer` was last heard; null where it never was. **Units**: ms. */
  silenceMs(peer: NodeId): number | null {
    const heardMs = this.heardMs.get(peer);
    return heardMs === undefined ? null : this.#options.clock.nowMs() - heardMs;
  }

  #contact(peer: NodeId): Contact {
    const known = this.#contacts.get(peer);
    if (known) return known;
    const contact: Contact = { report: null, apiAddress: null, etcdUrl: null };
    this.#contacts.set(peer, contact);
    return contact;
  }
}
