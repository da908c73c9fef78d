/**
 * The `NodeHandle` of the node in this process. Writes go to the leader. Reads are served from this
 * node's copy of the state, at the current revision or at a retained one.
 */

import { encodeCommandOf } from "../codec/commands";
import { configurationAt, configurationOf } from "../machines/raft/context";
import { type AccessTable, ANONYMOUS } from "../model/access";
import type {
  AccessCommand,
  Command,
  CommandResult,
  GrantCommand,
  RevokeCommand,
} from "../model/command";
import {
  beforeWrite,
  compacted,
  invalidRevision,
  notEnabled,
  RequestError,
  shuttingDown,
  timedOut,
} from "../model/errors";
import type { LeaseDetail, LeaseRange, LeaseStatus, RenewalOptions } from "../model/lease";
import { LEASE_KEYS_SHOWN } from "../model/limits";
import { byteLengthOf, isWriting, type KeySpan, type SpanPart, type Txn } from "../model/txn";
import {
  type AccountId,
  type Address,
  type Key,
  type LeaseId,
  type LogIndex,
  logIndex,
  type MembershipChange,
  membersOf,
  NOBODY,
  type NodeId,
  type Revision,
  revision,
  type SnapshotInfo,
} from "../model/types";
import type { Watch, WatchRequest, WatchSink } from "../model/watch";
import { spanOfPage } from "../store/kv/key-pages";
import { HISTORY_LEVEL } from "../store/kv/kv-state";
import { encodeSnapshot } from "../store/snapshots/snapshot-format";
import { Renewals } from "./leases/renewals";
import { quorumAmong } from "./members/peer-reach";
import type {
  Backup,
  ChangeAnswer,
  ChangesOptions,
  ClusterStatus,
  Holdings,
  ListAnswer,
  ListOptions,
  LogPage,
  Members,
  Metric,
  NodeHandle,
  NodeVitals,
  ReadContext,
  ReadOptions,
  TxnAnswer,
  TxnOptions,
} from "./node-handle";
import type { NodeSettings } from "./node-options";
import type { NodeParts } from "./node-parts";
import { ClientMemory, type Release } from "./requests/memory-budget";
import { promised, type Settle } from "./requests/request-queue";
import { logPage, nodeMetrics } from "./status/node-facts";
import { formatNodes, noLeaderSentence } from "./status/phrases";

/** How often a request looks whether the commands that it needs are in use. Units: ms. */
const LEVEL_POLL_MS = 20;

interface Lookup<Found> {
  /** Of the keys and values that `look` would read. Units: bytes. */
  byteLength(): number;
  look(): Found;
}

type SettleCommand = Settle<CommandResult>;

export class LocalNode implements NodeHandle {
  private readonly options: NodeSettings;
  private readonly parts: NodeParts;
  private readonly memory: ClientMemory;
  readonly renewals: Renewals;
  /** Looks whether the commands are in use for which a request waits. */
  readonly #awaitingLevel = new Set<() => void>();
  leaving = false;
  stopping = false;

  constructor(options: NodeSettings, parts: NodeParts) {
    this.options = options;
    this.parts = parts;
    this.memory = new ClientMemory({ ...options, deadlines: parts.deadlines });
    this.renewals = new Renewals({
      ...options,
      deadlines: parts.deadlines,
      submit: (command, timeoutMs, settle, id) => this.submit(command, timeoutMs, settle, id),
    });
  }

  get access(): AccessTable {
    return this.options.projection.access;
  }

  get hasHistory(): boolean {
    return this.options.projection.level >= HISTORY_LEVEL;
  }

  /** Has a command committed and applied. */
  submit(command: Command, timeoutMs: number, settle: SettleCommand, account = NOBODY): void {
    // A lease may be renewed twice.
    const isRepeatable = command.idempotencyKey !== null || command.op === "renew";
    // At level 0 there are no accounts, and members may not read an account's number.
    const isUnsigned = account === ANONYMOUS && !this.hasHistory;
    const bytes = encodeCommandOf(isUnsigned ? NOBODY : account, command);
    const { proposals } = this.parts;
    proposals.submit({ command: bytes, isRepeatable, isForwarded: false, timeoutMs, settle });
  }

  propose(command: Command, timeoutMs: number, account?: AccountId): Promise<CommandResult> {
    return promised((settle) => this.submit(command, timeoutMs, settle, account));
  }

  async changeAccess(
    command: AccessCommand,
    timeoutMs: number,
    account?: AccountId,
  ): Promise<CommandResult> {
    return this.propose(command, await this.enabled(timeoutMs), account);
  }

  onAccessChanged(listener: () => void): () => void {
    const { accessListeners } = this.parts.applier;
    accessListeners.add(listener);
    return () => accessListeners.delete(listener);
  }

  catchUp(timeoutMs: number): Promise<void> {
    return promised((settle) => this.whenReadable(timeoutMs, (end) => settle(end ?? undefined)));
  }

  /** Calls back once this node's copy is as new as the request. */
  whenReadable(timeoutMs: number, settle: (error: RequestError | null) => void): void {
    this.parts.reads.submit({
      timeoutMs,
      isForwarded: false,
      settle: (end) => settle(end instanceof RequestError ? end : null),
    });
  }

  /** How old this node's copy is at most, in ms; null where nobody knows. */
  stalenessMs(): number | null {
    return this.parts.rounds.stalenessMs(this.parts.applier.appliedIndex);
  }

  get(key: Key, options: ReadOptions): ReturnType<NodeHandle["get"]> {
    const { projection } = this.options;
    return this.read(options, {
      byteLength: () => projection.byteLengthOf(key, options.revision),
      look: () => ({ item: projection.get(key, options.revision) ?? null }),
    });
  }

  changesOf(key: Key, options: ChangesOptions): ReturnType<NodeHandle["changesOf"]> {
    const { projection } = this.options;
    return this.read(options, {
      byteLength: () => projection.byteLengthOfChanges(key, options),
      look: () => projection.changesOf(key, options),
    });
  }

  /** What a transaction reads is read here, as soon as this copy has come as far. */
  async transact(txn: Txn, options: TxnOptions): Promise<TxnAnswer> {
    const { limits, projection } = this.options;
    const { account, answerBytesMax: bytesMax, idempotencyKey } = options;
    const timeoutMs = await this.enabled(options.timeoutMs);
    const decide = (result: CommandResult): TxnAnswer => {
      const isReadable = result.kind === "txn" && projection.appliedIndex >= result.index;
      return { result, results: isReadable ? projection.resultsOf(txn, result, bytesMax) : null };
    };
    if (!isWriting(txn)) {
      const look = () => decide(projection.read(txn));
      // How much it answers is known once it is decided. A large answer waits without its data.
      let small: TxnAnswer | null = null;
      const byteLength = () => {
        const answer = look();
        const bytes = byteLengthOf(answer.results ?? []);
        small = bytes <= limits.smallBytesMax ? answer : null;
        return bytes;
      };
      const linearizable = { consistency: "linearizable", timeoutMs } as const;
      return this.read(linearizable, { byteLength, look: () => small ?? look() });
    }
    const command = { op: "txn", idempotencyKey, ...txn } as const;
    const result = await this.propose(command, timeoutMs, account);
    await this.#whenApplied(result.index, timeoutMs);
    return decide(result);
  }

  /** Waits, for a while at most, until this copy has come as far as an answer of the leader. */
  async #whenApplied(index: LogIndex, timeoutMs: number): Promise<void> {
    if (this.options.projection.appliedIndex >= index) return;
    await new Promise((resolve) => this.whenReadable(timeoutMs, resolve));
  }

  list(options: ListOptions): Promise<ListAnswer> {
    const { projection } = this.options;
    return this.read(options, {
      byteLength: () => projection.byteLengthOfRange(spanOfPage(options), options),
      look: () => projection.list(options),
    });
  }

  within(span: KeySpan, options: ReadOptions & SpanPart): ReturnType<NodeHandle["within"]> {
    const { projection } = this.options;
    return this.read(options, {
      byteLength: () => (options.keysOnly ? 0 : projection.byteLengthOfRange(span, options)),
      look: () => projection.within(span, options),
    });
  }

  async compactHistory(
    revision: Revision,
    withinMs: number,
    account?: AccountId,
  ): Promise<CommandResult> {
    const timeoutMs = await this.enabled(withinMs);
    const command = { op: "compact", idempotencyKey: null, revision } as const;
    const result = await this.propose(command, timeoutMs, account);
    if (result.kind !== "refused" || result.reason === "forbidden") return result;
    await this.#whenApplied(result.index, timeoutMs);
    const refusal = this.#refusalOf(revision);
    if (refusal === null) return result;
    throw beforeWrite(refusal);
  }

  private read<T extends object>(
    options: ReadOptions,
    lookup: Lookup<T>,
  ): Promise<T & ReadContext> {
    const { clock, limits, projection } = this.options;
    const isStale = options.consistency === "stale";
    const dueMs = clock.nowMs() + options.timeoutMs;
    return promised((settle) => {
      const answer = (release?: Release) => {
        const refusal = this.#refusalOf(options.revision);
        if (refusal !== null) {
          release?.();
          settle(refusal);
          return;
        }
        const stalenessMs = isStale ? this.stalenessMs() : null;
        const revision = options.revision ?? projection.revision;
        settle({ ...lookup.look(), revision, stalenessMs, release });
      };
      const begin = (error: RequestError | null) => {
        if (error !== null) settle(error);
        else if (lookup.byteLength() <= limits.smallBytesMax) answer();
        else {
          this.memory.answers.acquire(lookup.byteLength, dueMs, (end) =>
            end instanceof RequestError ? settle(end) : answer(end),
          );
        }
      };
      if (isStale) begin(this.stopping ? shuttingDown(null) : null);
      else this.whenReadable(options.timeoutMs, begin);
    });
  }

  /** `whenEnabled` as a promise. */
  private enabled(timeoutMs: number): Promise<number> {
    return promised((settle) => this.whenEnabled(timeoutMs, settle));
  }

  /**
   * Calls back with the time that is left once the cluster has `HISTORY_LEVEL`. A new cluster
   * takes a moment for that, and a node that starts has to read it in its log. Errors:
   * `not_enabled` while a member cannot apply its commands, and those of a read.
   */
  private whenEnabled(timeoutMs: number, settle: Settle<number>): void {
    const { clock } = this.options;
    const dueMs = clock.nowMs() + timeoutMs;
    const look = () => {
      this.#awaitingLevel.delete(look);
      const leftMs = dueMs - clock.nowMs();
      if (this.hasHistory) settle(leftMs);
      else if (this.stopping) settle(shuttingDown());
      else if (leftMs <= 0 || this.parts.upkeep.heldBackBy().length > 0) settle(this.notEnabled());
      else {
        this.#awaitingLevel.add(look);
        clock.setTimeout(() => this.#awaitingLevel.has(look) && look(), LEVEL_POLL_MS);
      }
    };
    if (this.hasHistory) settle(timeoutMs);
    else
      this.whenReadable(timeoutMs, (error) => {
        if (error === null) look();
        else settle(beforeWrite(error));
      });
  }

  /** Answers those who wait for commands to come into use: this node stops. */
  private settleAwaitingLevel(): void {
    for (const look of this.#awaitingLevel) look();
  }

  private notEnabled(): RequestError {
    const members = this.parts.upkeep.heldBackBy();
    return notEnabled(
      members.length === 0
        ? "the cluster is about to enable this; send it again in a second"
        : `this needs a later version of Balsa on ${formatNodes(members)}`,
    );
  }

  /** An error for a revision that cannot be read. */
  #refusalOf(revision: Revision | null = null): RequestError | null {
    const { compactedRevision, revision: current } = this.options.projection;
    if (revision === null) return null;
    if (revision > current) return invalidRevision(revision, current);
    if (revision >= compactedRevision) return null;
    const detail = `revision ${revision} is compacted; the oldest that is kept is`;
    return compacted(`${detail} ${compactedRevision}`, compactedRevision);
  }

  watch(request: WatchRequest, timeoutMs: number, sink: WatchSink): Promise<Watch> {
    return promised((settle) => this.beginWatch(request, { timeoutMs, sink }, settle));
  }

  /** `watch` without a promise. */
  beginWatch(
    request: WatchRequest,
    { sink, timeoutMs }: { readonly sink: WatchSink; readonly timeoutMs: number },
    settle: Settle<Watch>,
  ): void {
    const { projection } = this.options;
    const begin = (error: RequestError | null) => {
      if (error !== null) settle(error);
      else settle(this.#startWatch(request, request.from ?? nextRevision(), sink));
    };
    const nextRevision = () => revision(projection.revision + 1);
    this.whenEnabled(timeoutMs, (end) => {
      const isKnown = request.from !== null && request.from <= nextRevision();
      if (end instanceof RequestError) settle(end);
      else if (isKnown) begin(null);
      else this.whenReadable(end, begin);
    });
  }

  #startWatch(request: WatchRequest, from: Revision, sink: WatchSink): Watch | RequestError {
    const { oldestRevision } = this.options.projection.changes;
    const { watches } = this.parts;
    if (this.leaving) return shuttingDown(null);
    if (from >= oldestRevision) return watches.add(request, from, sink);
    return compacted(`changes are kept from revision ${oldestRevision} on`, oldestRevision);
  }

  async changeLease(
    command: GrantCommand | RevokeCommand,
    timeoutMs: number,
    account?: AccountId,
  ): Promise<CommandResult> {
    return this.propose(command, await this.enabled(timeoutMs), account);
  }

  async renewLeases(
    leases: readonly LeaseId[],
    options: RenewalOptions,
  ): Promise<readonly number[]> {
    const timeoutMs = await this.enabled(options.timeoutMs);
    return promised((settle) => this.renewals.renew(leases, { ...options, timeoutMs }, settle));
  }

  lease(
    lease: LeaseId,
    { keysMax, ...options }: ReadOptions & LeaseDetail,
  ): ReturnType<NodeHandle["lease"]> {
    return this.read(options, {
      byteLength: () => 0,
      look: () => ({ lease: this.#statusOf(lease, keysMax) }),
    });
  }

  leases(range: LeaseRange, options: ReadOptions): ReturnType<NodeHandle["leases"]> {
    const { leases } = this.options.projection;
    const look = () => {
      const { ids, more } = leases.list(range);
      return { leases: ids.flatMap((id) => this.#statusOf(id) ?? []), more };
    };
    return this.read(options, { byteLength: () => 0, look });
  }

  #statusOf(id: LeaseId, keysMax = LEASE_KEYS_SHOWN): LeaseStatus | null {
    const { projection } = this.options;
    const lease = projection.leases.get(id);
    if (lease === undefined) return null;
    return {
      id,
      ttlMs: lease.ttlMs,
      expiresInMs: Math.max(0, lease.deadlineMs - this.parts.time.timeMs),
      keyCount: projection.leases.keysOf(id).size,
      keys: projection.keysOfLease(id, keysMax),
    };
  }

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
