/** What can be read of a projection, at the present or at a revision that is kept. */
import type { AccessTable } from "../../model/access";
import { isProvisional } from "../../model/cluster-id";
import { LIST_BYTES_MAX } from "../../model/limits";
import type { KeySpan, OperationResult, SpanPart, Txn } from "../../model/txn";
import type {
  ClusterId,
  Key,
  KeyValue,
  LeaseId,
  LogIndex,
  Revision,
  Term,
} from "../../model/types";
import { logIndex, term } from "../../model/types";
import { ChangeReader } from "./change-reader";
import { IDEMPOTENCY_LIMITS, type IdempotencyLimits } from "./idempotency";
import type { ItemFields } from "./item-bytes";
import {
  type ChangeRange,
  changesOf,
  itemsWithin,
  type KeyPage,
  type KeyRange,
  pageOf,
  type SpanOptions,
  versionAt,
} from "./key-pages";
import { HISTORY_LEVEL, KvState } from "./kv-state";
import type { LeaseTable } from "./leases";
import { StateCut } from "./state-cut";
import { digestOf } from "./state-hash";
import { keysWithin } from "./txn-fold";
import { resultsOf, type TxnDecision } from "./txn-results";

export class KvReads {
  protected state: KvState;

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
  /** The id of a restored cluster, which replaces the one in the node's identity; else null. */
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

  /** The key as of the last applied entry, or at a revision from `compactedRevision` on. */
  get(key: Key, at: Revision | null = null): KeyValue | undefined {
    return this.#versionAt(key, at)?.toKeyValue(key);
  }

  /** Of the key and its value; 0 where it is absent. Units: bytes. */
  byteLengthOf(key: Key, at: Revision | null = null): number {
    return this.#versionAt(key, at)?.byteLength ?? 0;
  }

  /** The revision from which on the changes begin that are left once so many bytes are freed. */
  revisionThatFrees(bytes: number, eventsMax: number): Revision {
    return this.state.revisionThatFrees(bytes, eventsMax);
  }

  /** What has become of a key, from the newest change on, as far as it is kept. */
  changesOf(key: Key, range: ChangeRange): ReturnType<typeof changesOf<KeyValue>> {
    return changesOf(this.state, key, range, (item) => item.toKeyValue(key));
  }

  /** Of the versions that `changesOf` would read. Units: bytes. */
  byteLengthOfChanges(key: Key, range: ChangeRange): number {
    const { changes } = changesOf(this.state, key, range, (item) => item.byteLength);
    return changes.reduce((sum, { item }) => sum + (item ?? 0), 0);
  }

  /**
   * What the operations of a transaction answer; null once its revision is compacted, and where it
   * were more than `bytesMax`.
   */
  resultsOf(
    txn: Txn,
    decision: TxnDecision,
    bytesMax = LIST_BYTES_MAX,
  ): readonly OperationResult[] | null {
    return resultsOf(this.state, txn, decision, bytesMax);
  }

  /** Some of the keys that end with a lease. */
  keysOfLease(id: LeaseId, limit: number): readonly Key[] {
    const { leases, versions } = this.state;
    const ids = leases.keysOf(id).values().take(limit);
    return [...ids.map((keyId) => versions.open(versions.newest(keyId)).key())];
  }

  /** Some of the keys as of the last applied entry, in the order of their bytes. */
  list(range: KeyRange): KeyPage {
    return pageOf(this.state, range, (item, key) => item.toKeyValue(key));
  }

  /** Of the keys and values that `list` would read. Units: bytes. */
  byteLengthOfList(range: KeyRange): number {
    const { items } = pageOf(this.state, range, (item) => item.byteLength);
    return items.reduce((sum, bytes) => sum + bytes, 0);
  }

  /** The first keys of a span, without their values if only keys are wanted, and its size. */
  within(span: KeySpan, { keysOnly, ...options }: SpanOptions & SpanPart) {
    return itemsWithin(this.state, span, options, (item, key) =>
      keysOnly ? item.toKeyOnly(key) : item.toKeyValue(key),
    );
  }

  /** Of the keys and values that `within` would read. Units: bytes. */
  byteLengthWithin(span: KeySpan, { limit, revision = null }: SpanOptions): number {
    let bytes = 0;
    let left = limit;
    for (const [, id] of left > 0 ? keysWithin(this.state, span) : []) {
      const item = versionAt(this.state, id, revision);
      if (item === null) continue;
      bytes += item.byteLength;
      if (--left === 0) break;
    }
    return bytes;
  }

  /** Keeps the present state readable until it is released, while entries are applied. */
  cut(): StateCut {
    return new StateCut(this.state);
  }

  #versionAt(key: Key, at: Revision | null): ItemFields | null {
    return versionAt(this.state, this.state.versions.idOf(key), at);
  }
}
