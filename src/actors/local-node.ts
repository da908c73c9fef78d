/** This node as its front ends know it: the `NodeHandle` of the node in this process. */

import { configurationAt, configurationOf } from "../machines/raft/context";
import { shuttingDown, timedOut } from "../model/errors";
import type {
  AccountId,
  Address,
  LogIndex,
  MembershipChange,
  NodeId,
  SnapshotInfo,
} from "../model/types";
import { logIndex, membersOf } from "../model/types";
import { encodeSnapshot } from "../store/snapshots/snapshot-format";
import { LocalCoordination } from "./local-coordination";
import { quorumAmong } from "./members/peer-reach";
import type {
  Backup,
  ChangeAnswer,
  ClusterStatus,
  Holdings,
  LogPage,
  Members,
  Metric,
  NodeHandle,
  NodeVitals,
} from "./node-handle";
import type { Release } from "./requests/memory-budget";
import { promised, type Settle } from "./requests/request-queue";
import { logPage, nodeMetrics } from "./status/node-facts";
import { noLeaderSentence } from "./status/phrases";

export class LocalNode extends LocalCoordination implements NodeHandle {
  /** Keeps serving, but tells clients that the node will stop, and ends watches. */
  leave(): void {
    this.leaving = true;
    this.parts.watches.stop();
  }

  /** Takes nothing new, and settles all that waits. */
  close(): void {
    this.leaving = true;
    this.stopping = true;
    this.settleAwaitingLevel();
    this.parts.proposals.stop();
    this.parts.reads.stop();
    this.memory.stop();
    this.parts.changes.stop();
    this.parts.transfers.stop();
    this.parts.upkeep.stop();
    this.renewals.stop();
    this.parts.watches.stop();
    this.parts.comparison.stop();
    this.parts.memoryCheck.stop();
    this.parts.membership.stop();
    this.parts.requests.stop();
    this.parts.applier.stop();
    this.parts.installer.stop();
    this.parts.compaction.stop();
  }

  vitals(): NodeVitals {
    const { leaderId, term } = this.parts.host.standing;
    return {
      id: this.options.identity.nodeId,
      clusterId: this.parts.clusterId,
      leaderId,
      term,
      revision: this.options.projection.revision,
    };
  }

  holdings(): Holdings {
    const { log, projection } = this.options;
    const { byteLength: liveBytes, historyBytes } = projection;
    return { liveBytes, historyBytes, hasDiskRoom: log.hasRoom };
  }

  contentHash(): string {
    return this.options.projection.contentHash;
  }

  get admitsWrites(): boolean {
    return this.parts.proposals.admitsWrites;
  }

  awaitAdmission(timeoutMs: number): Promise<void> {
    return promised((settle) =>
      this.parts.proposals.awaitAdmission(timeoutMs, (refusal) => settle(refusal ?? undefined)),
    );
  }

  awaitMemory(bytes: number, timeoutMs: number): Promise<Release> {
    const byMs = this.options.clock.nowMs() + timeoutMs;
    return promised((settle) => this.memory.writes.acquire(() => bytes, byMs, settle));
  }

  log(from: LogIndex | null, limit: number): LogPage {
    const { log, limits } = this.options;
    const { baseIndex } = this.parts.host.context.log;
    const { appliedIndex: lastIndex, outcomes } = this.parts.applier;
    const pageBytes = limits.readPageBytes;
    return logPage({ log, outcomes, baseIndex, from, limit, lastIndex, pageBytes });
  }

  takeSnapshot(timeoutMs: number): Promise<SnapshotInfo> {
    return promised((settle) => this.requestSnapshot(timeoutMs, settle));
  }

  /** `takeSnapshot` without a promise. */
  requestSnapshot(timeoutMs: number, settle: Settle<SnapshotInfo>): void {
    const { clock } = this.options;
    const { compaction, deadlines } = this.parts;
    if (this.stopping) {
      settle(shuttingDown());
      return;
    }
    const deadline = deadlines.add(clock.nowMs() + timeoutMs, () =>
      settle(timedOut("the snapshot is still being taken; it goes on", "unknown")),
    );
    compaction.request((end) => {
      if (deadlines.cancel(deadline)) settle(end);
    });
  }

  async backup(timeoutMs: number): Promise<Backup> {
    const { identity, projection } = this.options;
    const options = { consistency: "linearizable", timeoutMs } as const;
    await this.read(options, { byteLength: () => 0, look: () => ({}) });
    // Nothing else runs between the proof and the cut but what makes the copy newer.
    const cut = projection.cut();
    const configuration = configurationAt(this.parts.host.context, projection.appliedIndex);
    return {
      revision: projection.revision,
      lastIndex: projection.appliedIndex,
      pieces: encodeSnapshot(cut, { clusterId: identity.clusterId, configuration }),
      release: () => cut.release(),
    };
  }

  status(timeoutMs: number): Promise<ClusterStatus> {
    return this.parts.view.status(timeoutMs);
  }

  members(timeoutMs: number): Promise<Members> {
    const { configurations, commitIndex } = this.parts.host.context;
    const latest = configurations.at(-1)?.index ?? logIndex(0);
    const { founders } = this.options.identity;
    return this.parts.view.members({
      timeoutMs,
      index: latest,
      isCommitted: latest <= commitIndex,
      founders: founders.voters.map(({ id, peerAddress }) => ({ id, peerAddress })),
    });
  }

  get peerSessionKeys(): readonly (string | null)[] {
    return this.parts.view.sessionKeys();
  }

  get leaderJudgesOperators(): boolean {
    const { id, leaderId } = this.vitals();
    return leaderId === id || (leaderId !== null && this.parts.view.judgesOperators(leaderId));
  }

  changeMembers(
    change: MembershipChange,
    timeoutMs: number,
    account?: AccountId,
  ): Promise<ChangeAnswer> {
    return promised((settle) => this.requestChange(change, timeoutMs, settle, account));
  }

  /** `changeMembers` without a promise. */
  requestChange(
    change: MembershipChange,
    timeoutMs: number,
    settle: Settle<ChangeAnswer>,
    account?: AccountId,
  ): void {
    this.parts.changes.submit({ account, change, isForwarded: false, timeoutMs, settle });
  }

  memberSettled(id: NodeId, timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => this.parts.membership.whenSettled(id, timeoutMs, resolve));
  }

  transferLeadership(to: NodeId | null, timeoutMs: number, account?: AccountId): Promise<NodeId> {
    return promised((settle) => this.requestTransfer(to, timeoutMs, settle, account));
  }

  /** `transferLeadership` without a promise. */
  requestTransfer(
    to: NodeId | null,
    timeoutMs: number,
    settle: Settle<NodeId>,
    account?: AccountId,
  ): void {
    this.parts.transfers.submit({ account, to, isForwarded: false, timeoutMs, settle });
  }

  get electionTimeoutMs(): number {
    return this.options.timing.electionTimeoutMs;
  }

  get isCaughtUp(): boolean {
    return this.parts.lag.isCaughtUp;
  }

  unreadiness(): string | null {
    const { applier, host, lag } = this.parts;
    if (this.stopping) return "this node is shutting down";
    if (host.standing.leaderId === null && !(lag.isCaughtUp && lag.hasRecentLeader)) {
      return noLeaderSentence(this.parts.describeNoLeader());
    }
    if (this.options.projection.isRestoring) return "this node has not finished its restore yet";
    if (lag.isCaughtUp) return null;
    const { appliedIndex } = applier;
    return appliedIndex < lag.leaderCommit
      ? `this node has applied ${appliedIndex} of the ${lag.leaderCommit} committed entries`
      : "this node has not applied an entry of the current leader yet";
  }

  metrics(): readonly Metric[] {
    const { log, projection, transport } = this.options;
    const { host, proposals } = this.parts;
    return nodeMetrics({
      report: this.parts.report(),
      revision: projection.revision,
      keys: projection.size,
      log,
      baseIndex: host.context.log.baseIndex,
      links: transport.links(),
      comparison: this.parts.comparison.latest,
      writesUnderWay: proposals.underWay,
      writesWaiting: proposals.awaitingAdmission,
      quorum: quorumAmong(this.parts.peers(), host.context),
      leaderChanges: this.parts.view.leaderChanges,
    });
  }

  announcedApiAddresses(): readonly Address[] {
    const members = membersOf(configurationOf(this.parts.host.context));
    return members.flatMap(({ id }) => this.parts.view.apiAddressOf(id) ?? []);
  }
}
