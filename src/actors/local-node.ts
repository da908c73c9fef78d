/**
 * The `NodeHandle` of the node in this process. Writes go to the leader. Reads are served from this
 * node's copy of the state, at the current revision or at a retained one.
 */

import { configurationAt, configurationOf } from "../machines/raft/context";
import { type AccessTable, ANONYMOUS } from "../model/access";
import type {
  AccessCommand,
  Command,
  CommandResult,
  GrantCommand,
  RevokeCommand,
  TxnBranch,
} from "../model/command";
import { beforeWrite, compacted, RequestError, shuttingDown, timedOut } from "../model/errors";
import type { LeaseDetail, LeaseRange, RenewalOptions } from "../model/lease";
import { LEASE_KEYS_SHOWN } from "../model/limits";
import type {
  CommandRequest,
  Done,
  RequestContext,
  RequestKind,
  RequestOf,
  ResponseOf,
  TxnRequest,
  TxnResponse,
} from "../model/request";
import { REQUEST_KINDS, rulesOf } from "../model/request-kinds";
import type { KeySpan, RangeQuery, SpanPart, Txn } from "../model/txn";
import {
  type AccountId,
  type Address,
  type Key,
  type LeaseId,
  type LogIndex,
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
import type { Renewals } from "./leases/renewals";
import { quorumAmong, reachOf } from "./members/peer-reach";
import type {
  Backup,
  ChangeAnswer,
  ChangesOptions,
  ClusterStatus,
  ExecutingNode,
  Holdings,
  ListAnswer,
  ListOptions,
  LogPage,
  Members,
  Metric,
  NodeHandle,
  NodeVitals,
  ReadOptions,
  TxnAnswer,
  TxnOptions,
} from "./node-handle";
import type { NodeSettings } from "./node-options";
import type { NodeParts } from "./node-parts";
import type { Release } from "./requests/admission";
import { promised, type Settle } from "./requests/request-queue";
import { describeNoLeader } from "./status/no-leader";
import { logPage, nodeMetrics } from "./status/node-facts";
import { noLeaderSentence } from "./status/phrases";

type Handlers = {
  readonly [Kind in RequestKind]: (
    request: RequestOf<Kind>,
    context: RequestContext,
    done: Done<ResponseOf<Kind>>,
  ) => void;
};

export class LocalNode implements ExecutingNode {
  private readonly options: NodeSettings;
  private readonly parts: NodeParts;
  leaving = false;
  stopping = false;

  constructor(options: NodeSettings, parts: NodeParts) {
    this.options = options;
    this.parts = parts;
  }

  execute<Kind extends RequestKind>(
    request: RequestOf<Kind>,
    context: RequestContext,
    done: Done<ResponseOf<Kind>>,
  ): void {
    const handle: Handlers[Kind] = this.#handlers[request.kind];
    const level = rulesOf<RequestKind>(request.kind).level(request);
    if (this.options.projection.level >= level) {
      handle(request, context, done);
      return;
    }
    this.parts.levelWaiters.wait(level, context.timeoutMs, (end) => {
      if (end instanceof RequestError) done(end);
      else handle(request, { account: context.account, timeoutMs: end }, done);
    });
  }

  readonly #handlers: Handlers = {
    txn: (request, context, done) => this.#txn(request, context, done),
    compact: (request, context, done) => this.#compact(request, context, done),
    grant: (request, context, done) => this.#commit(request, context, done),
    revoke: (request, context, done) => this.#commit(request, context, done),
    access: (request, context, done) => this.#commit(request, context, done),
    renew: ({ command, isUrgent }, { account, timeoutMs }, done) => {
      const isAnonymous = account === ANONYMOUS;
      this.parts.renewals.renew(command.leases, { isAnonymous, isUrgent, timeoutMs }, done);
    },
    range: (request, { timeoutMs }, done) => this.parts.reader.range(request, timeoutMs, done),
    history: (request, { timeoutMs }, done) => this.parts.reader.history(request, timeoutMs, done),
    lease: (request, { timeoutMs }, done) => this.parts.reader.lease(request, timeoutMs, done),
    leases: (request, { timeoutMs }, done) => this.parts.reader.leases(request, timeoutMs, done),
    catchUp: (_, { timeoutMs }, done) => this.parts.reader.catchUp(timeoutMs, done),
    accounts: (_, { timeoutMs }, done) =>
      this.parts.reader.catchUp(timeoutMs, (error) =>
        done(error ?? { ...this.access.access, basis: this.access.index }),
      ),
    backup: (_, { timeoutMs }, done) =>
      this.parts.reader.catchUp(timeoutMs, (error) => done(error ?? this.#backup())),
    hash: (_, __, done) => done(this.options.projection.contentHash),
    log: ({ from, limit }, _, done) => done(this.#logPage(from, limit)),
    snapshot: (_, { timeoutMs }, done) => this.requestSnapshot(timeoutMs, done),
    clusterStatus: (_, { timeoutMs }, done) => this.parts.view.status(timeoutMs, done),
    members: (_, { timeoutMs }, done) => this.parts.view.members(timeoutMs, done),
    changeMembers: ({ change }, { account, timeoutMs }, done) =>
      this.requestChange(change, timeoutMs, done, account || undefined),
    awaitMember: ({ id }, { timeoutMs }, done) =>
      this.parts.membership.whenSettled(id, timeoutMs, done),
    transferLeadership: ({ to }, { account, timeoutMs }, done) =>
      this.requestTransfer(to, timeoutMs, done, account || undefined),
  };

  /** Proposes the request's command and calls back when it is applied. */
  #commit(request: CommandRequest, context: RequestContext, done: Done<CommandResult>): void {
    this.parts.proposals.propose(request.command, context, done);
  }

  #txn(request: TxnRequest, context: RequestContext, done: Done<TxnResponse>): void {
    const { projection } = this.options;
    const { command, resultsBytesMax } = request;
    if (REQUEST_KINDS.txn.isRead(request)) {
      this.parts.reader.txn(request, context.timeoutMs, done);
      return;
    }
    this.#commit(request, context, (end) => {
      if (end instanceof RequestError) done(end);
      else if (projection.mustApplyFirst(command, end)) {
        const respond = () => done(projection.resultOf(command, end, resultsBytesMax));
        this.#whenApplied(end, context, respond);
      } else done(projection.resultOf(command, end, resultsBytesMax));
    });
  }

  /** Reports a refused revision with the error that a read at that revision would get. */
  #compact(
    request: RequestOf<"compact">,
    context: RequestContext,
    done: Done<CommandResult>,
  ): void {
    this.#commit(request, context, (end) => {
      if (end instanceof RequestError || end.kind !== "refused" || end.reason === "forbidden") {
        done(end);
        return;
      }
      this.#whenApplied(end, context, () => {
        const error = this.parts.reader.checkRevision(revision(request.command.revision));
        done(error === null ? end : beforeWrite(error));
      });
    });
  }

  /** Calls back when this node has applied the entry of a result, or has failed to catch up. */
  #whenApplied({ index }: CommandResult, { timeoutMs }: RequestContext, then: () => void): void {
    if (this.options.projection.appliedIndex >= index) then();
    else this.parts.reads.awaitApplied(index, timeoutMs, then);
  }

  #logPage(from: LogIndex | null, limit: number): LogPage | RequestError {
    const { log, limits } = this.options;
    const { baseIndex } = this.parts.host.context.log;
    const { appliedIndex: lastIndex, outcomes } = this.parts.applier;
    const pageBytes = limits.readPageBytes;
    return logPage({ log, outcomes, baseIndex, from, limit, lastIndex, pageBytes });
  }

  #backup(): Backup {
    const { identity, projection } = this.options;
    const cut = projection.cut();
    const configuration = configurationAt(this.parts.host.context, projection.appliedIndex);
    return {
      revision: projection.revision,
      lastIndex: projection.appliedIndex,
      pieces: encodeSnapshot(cut, { clusterId: identity.clusterId, configuration }),
      release: () => cut.release(),
    };
  }

  openWatch(request: WatchRequest, timeoutMs: number, sink: WatchSink, done: Done<Watch>): void {
    const { levelWaiters, reader } = this.parts;
    const begin: Done<null> = (error) => done(error ?? this.#startWatch(request, sink));
    levelWaiters.wait(HISTORY_LEVEL, timeoutMs, (end) => {
      const isKnown = request.from !== null && request.from <= this.options.projection.revision + 1;
      if (end instanceof RequestError) done(end);
      else if (isKnown) begin(null);
      else reader.catchUp(end, begin);
    });
  }

  #startWatch(request: WatchRequest, sink: WatchSink): Watch | RequestError {
    const { projection } = this.options;
    const { oldestRevision } = projection.changes;
    const from = request.from ?? revision(projection.revision + 1);
    if (this.leaving) return shuttingDown(null);
    if (from >= oldestRevision) return this.parts.watches.add(request, from, sink);
    return compacted(`changes are kept from revision ${oldestRevision} on`, oldestRevision);
  }

  get access(): AccessTable {
    return this.options.projection.access;
  }

  get hasHistory(): boolean {
    return this.options.projection.level >= HISTORY_LEVEL;
  }

  /** Has a command committed and applied. */
  submit(
    command: Command,
    timeoutMs: number,
    settle: Settle<CommandResult>,
    account = NOBODY,
  ): void {
    this.parts.proposals.propose(command, { account, timeoutMs }, settle);
  }

  get renewals(): Renewals {
    return this.parts.renewals;
  }

  onAccessChanged(listener: () => void): () => void {
    const { accessListeners } = this.parts.applier;
    accessListeners.add(listener);
    return () => accessListeners.delete(listener);
  }

  #call<Kind extends RequestKind>(
    request: RequestOf<Kind>,
    timeoutMs: number,
    account = NOBODY,
  ): Promise<ResponseOf<Kind>> {
    return promised((done) => this.execute<Kind>(request, { account, timeoutMs }, done));
  }
  propose(command: Command, timeoutMs: number, account?: AccountId): Promise<CommandResult> {
    return promised((settle) => this.submit(command, timeoutMs, settle, account));
  }
  changeAccess(command: AccessCommand, timeoutMs: number, account?: AccountId) {
    return this.#call({ kind: "access", command }, timeoutMs, account);
  }
  async catchUp(timeoutMs: number): Promise<void> {
    await this.#call({ kind: "catchUp" }, timeoutMs);
  }
  whenReadable(timeoutMs: number, settle: (error: RequestError | null) => void): void {
    this.parts.reader.catchUp(timeoutMs, settle);
  }
  stalenessMs(): number | null {
    return this.parts.rounds.stalenessMs(this.parts.applier.appliedIndex);
  }
  #range(span: KeySpan, options: ReadOptions & Omit<RangeQuery, "key" | "end">) {
    return this.#call(
      { ...options, key: span.key, end: span.end, kind: "range" },
      options.timeoutMs,
    );
  }
  async get(key: Key, options: ReadOptions): ReturnType<NodeHandle["get"]> {
    const {
      items,
      count: _,
      more: __,
      ...context
    } = await this.#range({ key, end: null }, options);
    return { item: items[0] ?? null, ...context };
  }
  async list(options: ListOptions): Promise<ListAnswer> {
    const { count: _, ...page } = await this.#range(spanOfPage(options), options);
    return page;
  }
  within(span: KeySpan, options: ReadOptions & SpanPart): ReturnType<NodeHandle["within"]> {
    return this.#range(span, { ...options, countsAll: true });
  }
  changesOf(key: Key, options: ChangesOptions): ReturnType<NodeHandle["changesOf"]> {
    return this.#call({ ...options, kind: "history", key }, options.timeoutMs);
  }
  async transact(txn: Txn, options: TxnOptions): Promise<TxnAnswer> {
    const { account, answerBytesMax: resultsBytesMax, idempotencyKey, timeoutMs } = options;
    const command = { op: "txn", idempotencyKey, ...txn } as const;
    const request = { kind: "txn", command, resultsBytesMax, needsHistory: true } as const;
    const { release, ...end } = await this.#call(request, timeoutMs, account);
    if (end.kind !== "txn") return { result: end, results: null };
    const pathOf = ({ nested, succeeded }: TxnBranch): string =>
      (succeeded ? "1" : "0") + nested.map(pathOf).join("");
    const { changes, index, kind, results, revision, term } = end;
    return {
      result: { kind, path: pathOf(end), changes, index, revision, term },
      results,
      release,
    };
  }
  compactHistory(revision: Revision, timeoutMs: number, account?: AccountId) {
    const command = { op: "compact", idempotencyKey: null, revision } as const;
    return this.#call({ kind: "compact", command }, timeoutMs, account);
  }
  watch(request: WatchRequest, timeoutMs: number, sink: WatchSink): Promise<Watch> {
    return promised((settle) => this.openWatch(request, timeoutMs, sink, settle));
  }
  beginWatch(
    request: WatchRequest,
    { sink, timeoutMs }: { readonly sink: WatchSink; readonly timeoutMs: number },
    settle: Settle<Watch>,
  ): void {
    this.openWatch(request, timeoutMs, sink, settle);
  }
  changeLease(command: GrantCommand | RevokeCommand, timeoutMs: number, account?: AccountId) {
    return command.op === "grant"
      ? this.#call({ kind: "grant", command }, timeoutMs, account)
      : this.#call({ kind: "revoke", command }, timeoutMs, account);
  }
  renewLeases(
    leases: readonly LeaseId[],
    { isAnonymous, isUrgent = false, timeoutMs }: RenewalOptions,
  ) {
    const command = { op: "renew", idempotencyKey: null, leases } as const;
    return this.#call(
      { kind: "renew", command, isUrgent },
      timeoutMs,
      isAnonymous ? ANONYMOUS : NOBODY,
    );
  }
  lease(
    lease: LeaseId,
    { keysMax = LEASE_KEYS_SHOWN, consistency, timeoutMs }: ReadOptions & LeaseDetail,
  ) {
    return this.#call({ kind: "lease", lease, keysMax, consistency }, timeoutMs);
  }
  leases(range: LeaseRange, { consistency, timeoutMs }: ReadOptions) {
    return this.#call({ ...range, kind: "leases", consistency }, timeoutMs);
  }
  backup(timeoutMs: number): Promise<Backup> {
    return this.#call({ kind: "backup" }, timeoutMs);
  }
  log(from: LogIndex | null, limit: number): LogPage {
    const page = this.#logPage(from, limit);
    if (page instanceof RequestError) throw page;
    return page;
  }

  vitals(): NodeVitals {
    const { leaderId, term } = this.parts.host.standing;
    return {
      id: this.options.identity.nodeId,
      clusterId: this.parts.view.clusterId,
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
    return this.parts.proposals.admission.isOpen;
  }

  admit(bodyBytes: number, timeoutMs: number, done: Done<Release>): void {
    this.parts.proposals.admission.acquire(bodyBytes, this.options.clock.nowMs() + timeoutMs, done);
  }

  async awaitAdmission(timeoutMs: number): Promise<void> {
    await this.awaitMemory(0, timeoutMs);
  }

  awaitMemory(bytes: number, timeoutMs: number): Promise<Release> {
    return promised((done) => this.admit(bytes, timeoutMs, done));
  }

  takeSnapshot(timeoutMs: number): Promise<SnapshotInfo> {
    return promised((settle) => this.requestSnapshot(timeoutMs, settle));
  }

  /** `takeSnapshot` without a promise. */
  requestSnapshot(timeoutMs: number, settle: Settle<SnapshotInfo>): void {
    const { clock } = this.options;
    const { deadlines, snapshotter } = this.parts;
    if (this.stopping) {
      settle(shuttingDown());
      return;
    }
    const deadline = deadlines.add(clock.nowMs() + timeoutMs, () =>
      settle(timedOut("the snapshot is still being taken; it goes on", "unknown")),
    );
    snapshotter.request((end) => {
      if (deadlines.cancel(deadline)) settle(end);
    });
  }

  status(timeoutMs: number): Promise<ClusterStatus> {
    return this.#call({ kind: "clusterStatus" }, timeoutMs);
  }

  members(timeoutMs: number): Promise<Members> {
    return this.#call({ kind: "members" }, timeoutMs);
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
      return noLeaderSentence(describeNoLeader(host, this.parts.view));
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
      report: this.parts.view.ownReport(),
      revision: projection.revision,
      keys: projection.size,
      log,
      baseIndex: host.context.log.baseIndex,
      links: transport.links(),
      comparison: this.parts.comparison.latest,
      writesUnderWay: proposals.underWay,
      writesWaiting: proposals.admission.waiting,
      quorum: quorumAmong(reachOf(host, this.parts.view), host.context),
      leaderChanges: this.parts.view.leaderChanges,
    });
  }

  announcedApiAddresses(): readonly Address[] {
    const members = membersOf(configurationOf(this.parts.host.context));
    return members.flatMap(({ id }) => this.parts.view.apiAddressOf(id) ?? []);
  }
}
