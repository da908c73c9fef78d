/**
 * The replicated key-value state machine. It applies committed entries deterministically, without
 * reading a clock, randomness or settings.
 */

import { assert } from "../../base/assert";
import { andThen, isSliced, runSlice, runToEnd, type Sliced } from "../../base/sliced";
import type { ShortCommand, ShortSet, StoredCommand } from "../../codec/commands";
import { decodeEntryAccount, decodeStoredEntryCommand } from "../../codec/entries";
import type { Principal } from "../../model/access";
import { AccessTable } from "../../model/access";
import type { Owner } from "../../model/account";
import { ALARMS_MAX, type Alarm, isSameAlarm } from "../../model/alarm";
import { isImported, isProvisional } from "../../model/cluster-id";
import type {
  AccessCommand,
  AlarmCommand,
  CommandResult,
  CommitInfo,
  ExpireKeysCommand,
  FinishRestoreCommand,
  GrantCommand,
  OpenSessionCommand,
  Rejection,
  RevokeCommand,
  TxnResult,
} from "../../model/command";
import { HISTORY_LEVEL, OWNER_LEVEL, SESSION_LEVEL } from "../../model/levels";
import { LIST_BYTES_MAX } from "../../model/limits";
import { parseSessionKey, sessionId } from "../../model/session";
import type { BaseCondition } from "../../model/single-key";
import type { PinnedImage } from "../../model/store-image";
import type { HistoryQuery, KeySpan, RangeQuery, Txn, TxnRefusal } from "../../model/txn";
import {
  type ClusterId,
  type Key,
  type KeyValue,
  type LeaseId,
  type LogEntry,
  type LogIndex,
  logIndex,
  NO_LEASE,
  type Revision,
  revision,
  type Term,
  term,
} from "../../model/types";
import { alarmRefusal } from "./alarms";
import type { CachedResult } from "./cached-result";
import { ChangeReader } from "./change-reader";
import { isAllowed } from "./command-authorization";
import { estimateDeletedKeys } from "./deleted-keys";
import {
  computeFingerprint,
  findEarlierUse,
  IDEMPOTENCY_LIMITS,
  type IdempotencyLimits,
} from "./idempotency";
import { exportImage } from "./image-export";
import type { ItemFields } from "./item-bytes";
import { type DueKeysQuery, expireKeys, findDueKeys } from "./key-expiry";
import type { KeyId } from "./key-index";
import { KvState } from "./kv-state";
import { grant, renew, renewAll, revoke } from "./lease-commands";
import type { LeaseTable } from "./leases";
import {
  classifyKey,
  estimateGrowth,
  type KeyUse,
  type MemoryUsage,
  measureState,
} from "./memory-usage";
import { PastView } from "./past-view";
import { ReadView } from "./read-view";
import { findRange, type KeyHistory, type KeyRange, readHistory } from "./reads";
import { findSessionUse } from "./session-commands";
import { computeDigest } from "./state-hash";
import { type ScrubResult, StateScrub } from "./state-scrub";
import { StateView } from "./state-view";
import { TxnApplier } from "./txn-applier";
import { findTxnResult, needsState } from "./txn-results";

/** The revision that results report for a missing key. */
const ABSENT = revision(0);

/** What `apply` returns for an entry that needs another slice. */
export const UNFINISHED = Symbol("unfinished");

/** A command's result, or the remaining work that leads to it. */
type Execution = CommandResult | Sliced<CommandResult>;

export class KvProjection {
  protected state: KvState;
  #scrub: StateScrub | null = null;
  readonly #meter = { units: 0 };

  /** Reads the retained changes in order. */
  readonly changes = new ChangeReader(() => this.state);

  constructor(limits: IdempotencyLimits = IDEMPOTENCY_LIMITS) {
    this.state = new KvState(limits);
  }

  /** The retention limits for cached results. */
  get limits(): IdempotencyLimits {
    return this.state.cachedResults.limits;
  }
  /** The number of keys. */
  get size(): number {
    return this.state.keyCount;
  }
  /** The number of cached results. */
  get cachedResultCount(): number {
    return this.state.cachedResults.size;
  }
  /** The number of client sessions. */
  get sessionCount(): number {
    return this.state.sessions.size;
  }
  /** The number of results that sessions retain. `cachedResultCount` does not include them. */
  get sessionResultCount(): number {
    return this.state.sessions.resultCount;
  }
  /** The total size of all keys and current values. */
  get byteLength(): number {
    return this.state.byteLength;
  }
  /** The current revision. */
  get revision(): Revision {
    return this.state.currentRevision;
  }
  /** The command level; see `model/levels.ts`. */
  get level(): number {
    return this.state.level;
  }
  /** If it is not null, it replaces the ID in the node's identity. */
  get clusterId(): ClusterId | null {
    return this.state.clusterId;
  }
  /** Whether this is a restored state to which `finishRestore` has not been applied yet. */
  get isRestoring(): boolean {
    return this.state.clusterId !== null && isProvisional(this.state.clusterId);
  }
  /** The oldest revision that can be read. */
  get compactedRevision(): Revision {
    const { compactedRevision, currentRevision, level } = this.state;
    return level < HISTORY_LEVEL ? currentRevision : compactedRevision;
  }
  /** The size of the retained old versions. */
  get historyBytes(): number {
    return this.state.historyBytes;
  }
  get memoryUsage(): MemoryUsage {
    return measureState(this.state);
  }
  /** Whether compacted history is still waiting to be freed by later entries. */
  get hasHistoryToFree(): boolean {
    return this.state.hasHistoryToFree;
  }
  get appliedIndex(): LogIndex {
    return this.state.lastIndex;
  }
  /** Whether the entry after `appliedIndex` is partly applied. No hash or view exists meanwhile. */
  get hasUnfinishedEntry(): boolean {
    return this.state.unfinished !== null;
  }
  /** The total work of `apply` so far, in the units of `Sliced`. */
  get workUnits(): number {
    return this.#meter.units;
  }
  get appliedTerm(): Term {
    return this.state.lastTerm;
  }
  get access(): AccessTable {
    return this.state.access;
  }
  get alarms(): readonly Alarm[] {
    return this.state.alarms;
  }
  get leases(): LeaseTable {
    return this.state.leases;
  }
  /** The number of keys with a TTL. */
  get expiringKeyCount(): number {
    return this.state.deadlines.size;
  }
  /** The cluster time at which the next key is due, or infinity if no key has a TTL. */
  get earliestDeadlineMs(): number {
    return this.state.deadlines.earliestMs;
  }
  /** Leader time of the last applied entry, in ms since the epoch; 0 before the first. */
  get lastTimeMs(): number {
    return this.state.lastTimeMs;
  }
  /** Hash of the whole state. Equal on all nodes at the same index. */
  get stateHash(): string {
    return this.state.digest;
  }

  /** Like `stateHash`, but without the log position, so it changes only with the contents. */
  get contentHash(): string {
    assert(!this.hasUnfinishedEntry, "only whole entries are hashed");
    const { currentRevision, hash } = this.state;
    const marks = { revision: currentRevision, index: logIndex(0), term: term(0), history: null };
    return computeDigest(hash.sum, marks);
  }

  /** Opens a view for one read at the current revision and the cluster time `timeMs`. */
  openRead(timeMs = 0): ReadView {
    return new ReadView(this.#currentState, timeMs);
  }
  readonly #currentState = (): KvState => this.state;

  /** Finds the keys of a span without pausing, at any retained revision. For tests and tools. */
  range(query: RangeQuery): KeyRange {
    return runToEnd(findRange(this.openRead(), query));
  }

  /** Finds the retained changes of a key, newest first. */
  history(key: Key, query: HistoryQuery): KeyHistory {
    return readHistory(this.state, key, query);
  }

  /**
   * Builds a transaction's result from the stored result, which may come from another node.
   * `results` is null if it would exceed `bytesMax`. For tests and tools: it does not pause.
   */
  buildTxnResult(
    txn: Txn,
    stored: CommandResult,
    bytesMax = LIST_BYTES_MAX,
  ): TxnResult | Rejection {
    return runToEnd(findTxnResult(this.openRead(), txn, stored, bytesMax)).load(false);
  }

  /** Whether `resultOf` would be incomplete until this node has applied the entry. */
  mustApplyFirst(txn: Txn, stored: CommandResult): boolean {
    return this.state.lastIndex < stored.index && needsState(txn, stored);
  }

  /** Reads one key. For tests and tools. */
  get(key: Key, at: Revision | null = null): KeyValue | undefined {
    return this.range({ key, end: null, revision: at }).items()[0];
  }

  /** See `estimateGrowth` in `memory-usage.ts`. */
  estimateGrowth(command: StoredCommand, scope: "data" | "total"): number {
    return estimateGrowth(this.state, command, scope);
  }

  /** See `KeyUse` in `memory-usage.ts`. */
  classifyKey(idempotencyKey: string): KeyUse {
    return classifyKey(this.state, idempotencyKey);
  }

  /** Whether `evictResults` would evict anything at this log time. */
  hasExpiredResults(timeMs: number): boolean {
    return this.state.cachedResults.hasExpired(timeMs) || this.state.sessions.hasIdle(timeMs);
  }

  /** Returns the revision to compact to in order to free `bytes`; see `KvState`. */
  revisionThatFrees(bytes: number, eventsMax: number): Revision {
    return this.state.revisionThatFrees(bytes, eventsMax);
  }

  /** Returns up to `limit` of the keys attached to a lease. */
  keysOfLease(id: LeaseId, limit: number): readonly Key[] {
    const { leases, versions } = this.state;
    const keys: Key[] = [];
    for (const keyId of leases.keysOf(id)) {
      if (keys.length >= limit) break;
      keys.push(versions.open(versions.newest(keyId)).key());
    }
    return keys;
  }

  /** See `findDueKeys` in `key-expiry.ts`. */
  findDueKeys(nowMs: number, query: DueKeysQuery): readonly Key[] {
    return findDueKeys(this.state, nowMs, query);
  }

  /** Returns a point-in-time view of the state, which stays readable until it is released. */
  openView(): StateView {
    return new StateView(this.state);
  }

  /** Like `openView`, for a retained revision before the current one. */
  openPastView(at: Revision): PastView {
    return new PastView(this.state, at);
  }

  /** See `exportImage`. */
  openImage(nowMs: number): Sliced<PinnedImage> {
    return exportImage(this.state, nowMs);
  }

  /**
   * Applies the next entry. Returns null if it has no command. Throws `MalformedError` for an
   * invalid command, without changing the state. If the entry takes more than `unitsMax` of work,
   * it returns `UNFINISHED` and must be called again with the same entry.
   */
  apply(entry: LogEntry): CommandResult | null;
  apply(entry: LogEntry, unitsMax: number): CommandResult | null | typeof UNFINISHED;
  apply(entry: LogEntry, unitsMax = Infinity): CommandResult | null | typeof UNFINISHED {
    const state = this.state;
    const { events, lastIndex, lastTerm, lastTimeMs, unfinished } = state;
    assert(entry.index === lastIndex + 1, "entries are applied one after the other");
    const isNewCommand = unfinished === null && entry.kind === "command";
    const command = isNewCommand ? decodeStoredEntryCommand(entry) : null;
    state.lastIndex = entry.index;
    state.lastTerm = entry.term;
    state.lastTimeMs = entry.timeMs;
    const firstEvent = unfinished?.firstEvent ?? events.end;
    let result = unfinished?.work ?? this.#begin(command, entry);
    if (isSliced<CommandResult | null>(result)) {
      const step = runSlice(result, unitsMax, this.#meter);
      if (!step.done) {
        // Between two slices, everything else sees the position of the last whole entry.
        Object.assign(state, { lastIndex, lastTerm, lastTimeMs });
        state.unfinished ??= { work: result, firstEvent };
        return UNFINISHED;
      }
      state.unfinished = null;
      result = step.value;
    }
    if (state.hasHistoryToFree) {
      const { first } = events;
      state.freeCompacted(events.end - firstEvent, command?.op === "compact");
      this.#meter.units += events.first - first;
    }
    return result;
  }

  /** Estimates how many keys a command would delete through ranges and leases. */
  estimateDeletedKeys(command: StoredCommand): number {
    return estimateDeletedKeys(this.state, command);
  }

  /** Whether the unfinished entry is known to create the next revision outside the span. */
  isUnaffectedByUnfinished(span: KeySpan): boolean {
    const { changedKeys, unfinished } = this.state;
    return unfinished !== null && changedKeys !== null && !changedKeys.touches(span);
  }

  /** Verifies about `bytes` more of the state against the state hash. */
  scrub(bytes: number): ScrubResult {
    if (this.#scrub?.state !== this.state) this.#scrub = new StateScrub(this.state);
    return this.#scrub.read(bytes);
  }

  /** Evaluates a read-only transaction on the current state. */
  read(txn: Txn): CommandResult {
    return runToEnd(this.#transact(txn));
  }

  /**
   * Replaces this state with that of `other`, which becomes empty. Open views keep reading the
   * state that they were created from.
   */
  replaceState(other: KvProjection): void {
    assert(other !== this, "a projection adopts another one's state");
    this.state = other.state;
    other.state = new KvState(other.limits);
    this.#scrub = null;
  }

  /** Drops the state to free its memory. Another must replace it before anything reads it. */
  discardState(): void {
    this.replaceState(new KvProjection(this.limits));
  }

  /** Installs a state that was loaded from a snapshot. The store must be empty. */
  restore(state: KvState): void {
    assert(this.state.lastIndex === 0, "only a blank projection is restored");
    this.state = state;
  }

  /** Rebases the state onto the log position and revision of a new cluster; see `restore.ts`. */
  rebase(at: {
    readonly index: LogIndex;
    readonly term: Term;
    /** Null keeps the revision and the history. */
    readonly revision: Revision | null;
    /** A provisional ID, which makes the state wait for `finishRestore`. */
    readonly clusterId?: ClusterId;
  }): void {
    const state = this.state;
    state.clearCachedResults();
    // Alarms concern the members of the old cluster.
    state.setAlarms([]);
    state.lastIndex = at.index;
    state.lastTerm = at.term;
    state.currentRevision = at.revision ?? state.currentRevision;
    if (at.clusterId !== undefined) {
      state.raiseLevel(OWNER_LEVEL);
      state.clusterId = at.clusterId;
    }
    if (at.revision === null) return;
    // The history lacks the old cluster's writes after the backup, so it must not be served.
    state.beginHistory();
    while (state.hasHistoryToFree) state.freeCompacted(0, true);
  }

  /** Does everything for an entry that precedes its sliced work. */
  #begin(command: StoredCommand | null, entry: LogEntry): Execution | null {
    const state = this.state;
    state.changedKeys = null;
    if (state.cachedResults.size > state.cachedResults.limits.newerKeysMin) {
      state.cachedResults.evict(entry.timeMs, this.#onEvicted);
    }
    state.sessions.expireOldest(entry.timeMs);
    this.#meter.units += entry.record.length >> 10;
    return command === null ? null : this.#applyCommand(command, entry);
  }

  #applyCommand(command: StoredCommand, entry: LogEntry): Execution {
    const { access, level } = this.state;
    let account: Principal | undefined;
    if (access.isEnabled) {
      const id = decodeEntryAccount(entry);
      if (level >= OWNER_LEVEL) account = access.get(id);
      const permission = isAllowed(this.state, id, command);
      if (permission === false) return this.#refuse("forbidden");
      if (permission !== true) return this.#executeIf(permission, command, account);
    }
    return this.#executeAs(command, account);
  }

  #executeIf(permission: Sliced<boolean>, command: StoredCommand, account?: Principal): Execution {
    return andThen(permission, (isPermitted) =>
      isPermitted ? this.#executeAs(command, account) : this.#refuse("forbidden"),
    );
  }

  #executeAs(command: StoredCommand, account?: Principal): Execution {
    const key = command.idempotencyKey;
    if (key === null) return this.#execute(command, account?.name ?? null);
    return this.#executeOnce(command, key, account);
  }

  /** Executes a command at most once. A retry gets the first result, even a failed condition. */
  #executeOnce(command: StoredCommand, key: string, account?: Principal): Execution {
    const { access, cachedResults, lastTimeMs: timeMs } = this.state;
    const fingerprint = computeFingerprint(command);
    const request = { fingerprint, isGrant: command.op === "grant" };
    const sessionKey = this.state.level >= SESSION_LEVEL ? parseSessionKey(key) : null;
    const earlier =
      sessionKey === null
        ? findEarlierUse(cachedResults.get(key), request, access, account)
        : findSessionUse(this.state, sessionKey, fingerprint, account);
    if (earlier === "expired") return this.#refuse("sessionExpired");
    if (earlier === "mismatch") return { kind: "idempotencyMismatch", ...this.#decision() };
    if (earlier !== null) return earlier.result;
    const owner = account?.name ?? null;
    const remember = (result: CommandResult) => {
      const cached = { key, owner, fingerprint, timeMs, result };
      if (sessionKey === null) this.state.remember(cached);
      else this.state.sessions.record(sessionKey, cached);
      return result;
    };
    const execution = this.#execute(command, owner);
    return isSliced(execution) ? andThen(execution, remember) : remember(execution);
  }

  #execute(command: StoredCommand, owner: Owner): Execution {
    // This follows the lookup of the idempotency key, so that a retry still gets its first result.
    const refusal = alarmRefusal(this.state.alarms, command);
    if (refusal !== null) return this.#refuse(refusal);
    if (command.op === "set" || command.op === "delete") return this.#write(command);
    switch (command.op) {
      case "txn":
        return this.#transact(command);
      case "compact":
        return this.#compact(command.revision);
      case "openSession":
        return this.#openSession(command, owner);
      case "grant":
        return this.#grant(command, owner);
      case "renew":
        return { kind: "renewed", ttlsMs: renew(this.state, command), ...this.#decision() };
      case "revoke":
        return this.#revoke(command);
      case "expireKeys":
        return this.#expireKeys(command);
      case "access":
        return this.#changeAccess(command);
      case "alarm":
        return this.#setAlarm(command);
      case "evictResults":
        return this.#evictResults();
      case "finishRestore":
        return this.#finishRestore(command);
      case "raiseLevel":
        this.state.raiseLevel(command.level);
        return { kind: "levelRaised", level: this.state.level, ...this.#decision() };
    }
  }

  *#transact(txn: Txn): Sliced<CommandResult> {
    const { changes, path, refusal, returned } = yield* new TxnApplier(this.state).run(txn);
    if (refusal !== null) return this.#refuse(refusal);
    if (changes > 0) this.#nextRevision();
    const result = { kind: "txn", path, changes, ...this.#decision() } as const;
    return returned.length === 0 ? result : { ...result, returned };
  }

  #compact(at: number): CommandResult {
    const state = this.state;
    if (at > state.currentRevision) return this.#refuse("futureRevision");
    if (at < state.compactedRevision) return this.#refuse("compacted");
    state.compact(revision(at));
    return { kind: "compacted", compactedRevision: revision(at), ...this.#decision() };
  }

  /** Reports the same result as a compaction that leaves the history unchanged. */
  #evictResults(): CommandResult {
    const { cachedResults, compactedRevision, lastTimeMs } = this.state;
    cachedResults.evictExpired(lastTimeMs, this.#onEvicted);
    this.state.sessions.evictIdle(lastTimeMs);
    return { kind: "compacted", compactedRevision, ...this.#decision() };
  }

  /**
   * Takes effect once. Revisions of other restores of the backup then count as compacted. A state
   * from etcd keeps its revision instead. It had no cluster time, so its leases start now.
   */
  *#finishRestore(command: FinishRestoreCommand): Sliced<CommandResult> {
    const state = this.state;
    if (!this.isRestoring) return this.#refuse("forbidden");
    if (state.clusterId !== null && isImported(state.clusterId)) {
      yield* renewAll(state);
    } else {
      state.currentRevision = revision(Math.max(state.currentRevision, command.revision));
      state.beginHistory();
    }
    state.clusterId = command.clusterId;
    return { kind: "compacted", compactedRevision: state.compactedRevision, ...this.#decision() };
  }

  #openSession({ nonce }: OpenSessionCommand, owner: Owner): CommandResult {
    const { lastIndex, lastTimeMs, sessions } = this.state;
    const isOpen = sessions.open(sessionId(lastIndex, nonce), owner, lastTimeMs);
    if (!isOpen) return this.#refuse("tooManySessions");
    return { kind: "sessionOpened", ...this.#decision() };
  }

  #grant(command: GrantCommand, owner: Owner): CommandResult {
    const lease = grant(this.state, command, owner);
    if (typeof lease === "string") return this.#refuse(lease);
    return { kind: "granted", lease, ...this.#decision() };
  }

  *#revoke(command: RevokeCommand): Sliced<CommandResult> {
    const changes = yield* revoke(this.state, command);
    if (changes === null) return this.#refuse("leaseNotFound");
    if (changes > 0) this.#nextRevision();
    return { kind: "revoked", changes, ...this.#decision() };
  }

  *#expireKeys(command: ExpireKeysCommand): Sliced<CommandResult> {
    const changes = yield* expireKeys(this.state, command);
    if (changes === 0) return this.#refuse("keyNotFound");
    this.#nextRevision();
    return { kind: "revoked", changes, ...this.#decision() };
  }

  #changeAccess({ access, expectedIndex }: AccessCommand): CommandResult {
    if (expectedIndex !== this.state.access.index) return this.#refuse("accessChanged");
    this.state.setAccess(new AccessTable(this.state.lastIndex, access));
    return { kind: "accessChanged", ...this.#decision() };
  }

  #setAlarm({ alarm, isActive }: AlarmCommand): CommandResult {
    const others = this.state.alarms.filter((other) => !isSameAlarm(other, alarm));
    if (isActive && others.length >= ALARMS_MAX) return this.#refuse("tooManyAlarms");
    this.state.setAlarms(isActive ? [...others, alarm] : others);
    return { kind: "alarmSet", ...this.#decision() };
  }

  #refuse(reason: TxnRefusal): CommandResult {
    return { kind: "refused", reason, ...this.#decision() };
  }

  /** Applies a short command as `TxnApplier` would apply its transaction, in half the time. */
  #write(command: ShortCommand): CommandResult {
    const id = this.state.versions.idOf(command.key);
    const present = this.state.currentVersion(id);
    if (!holds(command.condition, present)) {
      const modRevision = present?.modRevision ?? ABSENT;
      return { kind: "preconditionFailed", modRevision, ...this.#decision() };
    }
    if (command.op === "set") return this.#set(command, id, present);
    return this.#delete(command.key, id, present !== null);
  }

  /** Sets a key without a lease or TTL. A set with either is encoded as a transaction. */
  #set({ key, value }: ShortSet, id: KeyId, present: ItemFields | null): CommandResult {
    const state = this.state;
    const modRevision = this.#nextRevision();
    const createRevision = present?.createRevision ?? modRevision;
    const version = (present?.version ?? 0) + 1;
    const item = { key, value, createRevision, modRevision, version, lease: NO_LEASE };
    state.put(id, item, present);
    // Spreading `#decision()` here would double the cost of a set.
    return { kind: "set", revision: modRevision, term: state.lastTerm, index: state.lastIndex };
  }

  #delete(key: Key, id: KeyId, exists: boolean): CommandResult {
    if (!exists) return { kind: "deleted", deleted: false, ...this.#decision() };
    const modRevision = this.#nextRevision();
    this.state.remove(id, key, modRevision);
    return { kind: "deleted", deleted: true, ...this.#decision() };
  }

  #nextRevision(): Revision {
    this.state.currentRevision = revision(this.state.currentRevision + 1);
    return this.state.currentRevision;
  }

  #decision(): CommitInfo {
    const { currentRevision, lastIndex, lastTerm } = this.state;
    return { revision: currentRevision, term: lastTerm, index: lastIndex };
  }

  readonly #onEvicted = (cached: CachedResult): void => {
    this.state.hash.removeCachedResult(cached);
  };
}

/** A missing key matches no revision, not even 0. */
function holds(condition: BaseCondition, present: ItemFields | null): boolean {
  if (condition === null) return true;
  return condition === "absent" ? present === null : present?.modRevision === condition;
}
