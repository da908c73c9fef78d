/**
 * The key-value map: the fold of the committed entries, the same on every node. It looks at nothing
 * but the entries: no clock, no randomness, no setting.
 */

import { assert } from "../../base/assert";
import type { ShortCommand, ShortSet, StoredCommand } from "../../codec/commands";
import { accountOf, openCommandIn } from "../../codec/entries";
import { AccessTable } from "../../model/access";
import type { Account, Owner } from "../../model/account";
import { isProvisional } from "../../model/cluster-id";
import type {
  AccessCommand,
  CommandResult,
  Decision,
  FinishRestoreCommand,
  GrantCommand,
  Rejection,
  RevokeCommand,
  TxnResult,
} from "../../model/command";
import { HISTORY_LEVEL, OWNER_LEVEL } from "../../model/levels";
import { LIST_BYTES_MAX } from "../../model/limits";
import type { BaseCondition } from "../../model/single-key";
import type { HistoryQuery, RangeQuery, Txn, TxnRefusal } from "../../model/txn";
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
import { isAllowed } from "./access-fold";
import { ChangeReader } from "./change-reader";
import {
  findEarlierUse,
  fingerprintOf,
  IDEMPOTENCY_LIMITS,
  type IdempotencyLimits,
} from "./idempotency";
import type { ItemFields } from "./item-bytes";
import type { KeyId } from "./key-index";
import { KvState } from "./kv-state";
import { grant, renew, revoke } from "./lease-fold";
import type { LeaseTable } from "./leases";
import { type KeyHistory, type KeyRange, readHistory, readRange } from "./reads";
import type { RememberedAnswer } from "./remembered-answer";
import { StateCut } from "./state-cut";
import { digestOf } from "./state-hash";
import { type ScrubResult, StateScrub } from "./state-scrub";
import { TxnFold } from "./txn-fold";
import { needsState, resultOf } from "./txn-results";

/** The revision that an absent key has in answers; no key that exists has it. */
const ABSENT = revision(0);

export class KvProjection {
  protected state: KvState;
  #scrub: StateScrub | null = null;

  /** All changes that are kept, in their order. */
  readonly changes = new ChangeReader(() => this.state);

  constructor(limits: IdempotencyLimits = IDEMPOTENCY_LIMITS) {
    this.state = new KvState(limits);
  }

  /** How long answers are remembered. */
  get limits(): IdempotencyLimits {
    return this.state.answers.limits;
  }
  /** How many keys there are. */
  get size(): number {
    return this.state.keyCount;
  }
  /** How many answers are remembered. */
  get answerCount(): number {
    return this.state.answers.size;
  }
  /** Of all keys and values. */
  get byteLength(): number {
    return this.state.byteLength;
  }
  /** The store's own count of the commands that changed a key. */
  get revision(): Revision {
    return this.state.currentRevision;
  }
  /** What commands there may be: see `KvState`. */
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
  /** Of the versions that are kept beside the present ones. Units: bytes. */
  get historyBytes(): number {
    return this.state.historyBytes;
  }
  /** Whether entries still have to free what was compacted. */
  get isCollecting(): boolean {
    return this.state.isCollecting;
  }
  get appliedIndex(): LogIndex {
    return this.state.lastIndex;
  }
  get appliedTerm(): Term {
    return this.state.lastTerm;
  }
  get access(): AccessTable {
    return this.state.access;
  }
  get leases(): LeaseTable {
    return this.state.leases;
  }
  /** Leader time of the last applied entry, in ms since the epoch; 0 before the first. */
  get lastTimeMs(): number {
    return this.state.lastTimeMs;
  }
  /** Of everything above and within; equal on all nodes that have applied the same entry. */
  get stateHash(): string {
    return this.state.digest;
  }

  /** Of the same, but for how far the log has come: it changes only with what is kept. */
  get contentHash(): string {
    const { currentRevision, hash } = this.state;
    const marks = { revision: currentRevision, index: logIndex(0), term: term(0), history: null };
    return digestOf(hash.sum, marks);
  }

  /** Finds the keys of a span, at the current revision or at one from `compactedRevision` on. */
  range(query: RangeQuery): KeyRange {
    return readRange(this.state, query);
  }

  /** Finds the retained changes of a key, newest first. */
  history(key: Key, query: HistoryQuery): KeyHistory {
    return readHistory(this.state, key, query);
  }

  /**
   * The result of a transaction, from what applying or reading it returned on any node. It has no
   * `results` if they exceed `bytesMax`.
   */
  resultOf(txn: Txn, stored: CommandResult, bytesMax = LIST_BYTES_MAX): TxnResult | Rejection {
    return resultOf(this.state, txn, stored, bytesMax);
  }

  /** Whether `resultOf` would be incomplete until this node has applied the entry. */
  mustApplyFirst(txn: Txn, stored: CommandResult): boolean {
    return this.state.lastIndex < stored.index && needsState(txn, stored);
  }

  /** A range of one key, for tests and tools. */
  get(key: Key, at: Revision | null = null): KeyValue | undefined {
    return this.range({ key, end: null, revision: at }).items()[0];
  }

  /** The revision from which on the changes begin that are left once so many bytes are freed. */
  revisionThatFrees(bytes: number, eventsMax: number): Revision {
    return this.state.revisionThatFrees(bytes, eventsMax);
  }

  /** Some of the keys that end with a lease. */
  keysOfLease(id: LeaseId, limit: number): readonly Key[] {
    const { leases, versions } = this.state;
    const keys: Key[] = [];
    for (const keyId of leases.keysOf(id)) {
      if (keys.length >= limit) break;
      keys.push(versions.open(versions.newest(keyId)).key());
    }
    return keys;
  }

  /** Keeps the present state readable until it is released, while entries are applied. */
  cut(): StateCut {
    return new StateCut(this.state);
  }

  /**
   * Folds the next entry in; null where it holds no command.
   *
   * Errors: `MalformedError` for a command that `encodeCommand` did not write; nothing has changed.
   */
  apply(entry: LogEntry): CommandResult | null {
    const state = this.state;
    assert(entry.index === state.lastIndex + 1, "entries are applied one after the other");
    const command = entry.kind === "command" ? openCommandIn(entry) : null;
    state.lastIndex = entry.index;
    state.lastTerm = entry.term;
    state.lastTimeMs = entry.timeMs;
    if (state.answers.size > state.answers.limits.newerKeysMin) {
      state.answers.evict(entry.timeMs, this.#forget);
    }
    const { end } = state.events;
    const result = command === null ? null : this.#decide(command, entry);
    if (state.isCollecting) state.collectBehind(state.events.end - end, command?.op === "compact");
    return result;
  }

  /** Reads about `bytes` more of the state, and tells whether it still is what was written. */
  scrub(bytes: number): ScrubResult {
    if (this.#scrub?.state !== this.state) this.#scrub = new StateScrub(this.state);
    return this.#scrub.read(bytes);
  }

  /** Decides a transaction that only reads, on the state as it is. */
  read(txn: Txn): CommandResult {
    return this.#transact(txn);
  }

  /**
   * Takes the other's whole state over in place of its own; the other is left blank. Cuts of either
   * go on over the state that they were taken of.
   */
  adopt(other: KvProjection): void {
    assert(other !== this, "a projection adopts another one's state");
    this.state = other.state;
    other.state = new KvState(other.limits);
  }

  /** Begins with a state that was built elsewhere, in place of none. */
  restore(state: KvState): void {
    assert(this.state.lastIndex === 0, "only a blank projection is restored");
    this.state = state;
  }

  /** Goes on as the state of a new cluster, at another place in its history: see `restore.ts`. */
  refound(at: {
    readonly index: LogIndex;
    readonly term: Term;
    readonly revision: Revision;
    /** A provisional id, which makes the state wait for `finishRestore`. */
    readonly clusterId?: ClusterId;
  }): void {
    const state = this.state;
    state.forgetAnswers();
    state.lastIndex = at.index;
    state.lastTerm = at.term;
    state.currentRevision = at.revision;
    if (at.clusterId !== undefined) {
      state.raiseLevel(OWNER_LEVEL);
      state.clusterId = at.clusterId;
    }
    // What the old cluster's clients saw between the backup and its end is not in this history.
    state.beginHistory();
    while (state.isCollecting) state.collectBehind(0, true);
  }

  #decide(command: StoredCommand, entry: LogEntry): CommandResult {
    const { access, level } = this.state;
    let account: Account | undefined;
    if (access.isEnabled) {
      const id = accountOf(entry);
      if (!isAllowed(this.state, id, command)) return this.#refuse("forbidden");
      if (level >= OWNER_LEVEL) account = access.get(id);
    }
    const key = command.idempotencyKey;
    if (key === null) return this.#execute(command, account?.name ?? null);
    return this.#executeOnce(command, key, account);
  }

  /** Exactly once: a retry gets the first answer, a failed condition included. */
  #executeOnce(command: StoredCommand, key: string, account?: Account): CommandResult {
    const { access, answers, lastTimeMs: timeMs } = this.state;
    const fingerprint = fingerprintOf(command);
    const request = { fingerprint, isGrant: command.op === "grant" };
    const earlier = findEarlierUse(answers.get(key), request, access, account);
    if (earlier === "mismatch") return { kind: "idempotencyMismatch", ...this.#decision() };
    if (earlier !== null) return earlier.result;
    const owner = account?.name ?? null;
    const result = this.#execute(command, owner);
    this.state.remember({ key, owner, fingerprint, timeMs, result });
    return result;
  }

  #execute(command: StoredCommand, owner: Owner): CommandResult {
    if (command.op === "set" || command.op === "delete") return this.#write(command);
    switch (command.op) {
      case "txn":
        return this.#transact(command);
      case "compact":
        return this.#compact(command.revision);
      case "grant":
        return this.#grant(command, owner);
      case "renew":
        return { kind: "renewed", ttlsMs: renew(this.state, command), ...this.#decision() };
      case "revoke":
        return this.#revoke(command);
      case "access":
        return this.#changeAccess(command);
      case "finishRestore":
        return this.#finishRestore(command);
      case "raiseLevel":
        this.state.raiseLevel(command.level);
        return { kind: "levelRaised", level: this.state.level, ...this.#decision() };
    }
  }

  #transact(txn: Txn): CommandResult {
    const { changes, path, refusal } = new TxnFold(this.state).run(txn);
    if (refusal !== null) return this.#refuse(refusal);
    if (changes > 0) this.#nextRevision();
    return { kind: "txn", path, changes, ...this.#decision() };
  }

  #compact(at: number): CommandResult {
    const state = this.state;
    if (at > state.currentRevision) return this.#refuse("futureRevision");
    if (at < state.compactedRevision) return this.#refuse("compacted");
    state.compact(revision(at));
    return { kind: "compacted", compactedRevision: revision(at), ...this.#decision() };
  }

  /** Takes effect once. Revisions of other restores of the backup then count as compacted. */
  #finishRestore(command: FinishRestoreCommand): CommandResult {
    const state = this.state;
    if (!this.isRestoring) return this.#refuse("forbidden");
    state.clusterId = command.clusterId;
    state.currentRevision = revision(Math.max(state.currentRevision, command.revision));
    state.beginHistory();
    return { kind: "compacted", compactedRevision: state.compactedRevision, ...this.#decision() };
  }

  #grant(command: GrantCommand, owner: Owner): CommandResult {
    const lease = grant(this.state, command, owner);
    if (typeof lease === "string") return this.#refuse(lease);
    return { kind: "granted", lease, ...this.#decision() };
  }

  #revoke(command: RevokeCommand): CommandResult {
    const changes = revoke(this.state, command);
    if (changes === null) return this.#refuse("leaseNotFound");
    if (changes > 0) this.#nextRevision();
    return { kind: "revoked", changes, ...this.#decision() };
  }

  #changeAccess({ access, basis }: AccessCommand): CommandResult {
    if (basis !== this.state.access.index) return this.#refuse("accessChanged");
    this.state.setAccess(new AccessTable(this.state.lastIndex, access));
    return { kind: "accessChanged", ...this.#decision() };
  }

  #refuse(reason: TxnRefusal): CommandResult {
    return { kind: "refused", reason, ...this.#decision() };
  }

  /** Applies a short command as `TxnFold` would apply its transaction, in half the time. */
  #write(command: ShortCommand): CommandResult {
    const id = this.state.versions.idOf(command.key);
    const present = this.state.present(id);
    if (!holds(command.condition, present)) {
      const modRevision = present?.modRevision ?? ABSENT;
      return { kind: "preconditionFailed", modRevision, ...this.#decision() };
    }
    if (command.op === "set") return this.#set(command, id, present);
    return this.#delete(command.key, id, present !== null);
  }

  /** Without a lease; a set with one is a transaction, which `TxnFold` carries out. */
  #set({ key, value }: ShortSet, id: KeyId, present: ItemFields | null): CommandResult {
    const state = this.state;
    const modRevision = this.#nextRevision();
    const createRevision = present?.createRevision ?? modRevision;
    const version = (present?.version ?? 0) + 1;
    const item = { key, value, createRevision, modRevision, version, lease: NO_LEASE };
    state.put(id, item, present);
    // Written out: to spread the decision would take as long as all the rest of this.
    return { kind: "set", revision: modRevision, term: state.lastTerm, index: state.lastIndex };
  }

  #delete(key: Key, id: KeyId, isThere: boolean): CommandResult {
    if (!isThere) return { kind: "deleted", deleted: false, ...this.#decision() };
    const modRevision = this.#nextRevision();
    this.state.remove(id, key, modRevision);
    return { kind: "deleted", deleted: true, ...this.#decision() };
  }

  #nextRevision(): Revision {
    this.state.currentRevision = revision(this.state.currentRevision + 1);
    return this.state.currentRevision;
  }

  #decision(): Decision {
    const { currentRevision, lastIndex, lastTerm } = this.state;
    return { revision: currentRevision, term: lastTerm, index: lastIndex };
  }

  readonly #forget = (answer: RememberedAnswer): void => {
    this.state.hash.removeAnswer(answer);
  };
}

/** An absent key has no revision, not even 0. */
function holds(condition: BaseCondition, present: ItemFields | null): boolean {
  if (condition === null) return true;
  return condition === "absent" ? present === null : present?.modRevision === condition;
}
