/**
 * The two reads of the store: a range of keys at a revision, and the history of one key. Each finds
 * the positions of versions and adds up their size, so that the caller can reserve memory before it
 * copies them. Positions are valid only until the next entry is applied.
 */
import type { HistoryQuery, KeyChange, RangeQuery } from "../../model/txn";
import type { Key, KeyValue, Revision } from "../../model/types";
import { NO_SLOT, type Slot } from "./item-memory";
import { type KeyId, NO_KEY } from "./key-index";
import type { KeyVersions } from "./key-versions";
import type { KvState } from "./kv-state";

export interface KeyRange {
  /** The keys within the limits, in byte order. */
  readonly keys: readonly Key[];
  /** The size of the keys and values that `items` returns. */
  readonly byteLength: number;
  /** The number of keys in the whole span, if the query has `countsAll` and no `bytesMax`. */
  readonly count: number;
  /** Whether the span has keys beyond the limits. */
  readonly more: boolean;
  items(): KeyValue[];
}

export interface KeyHistory {
  /** The size of the keys and values that `changes` returns. */
  readonly byteLength: number;
  readonly more: boolean;
  changes(): KeyChange[];
}

/** `revisionOf` replaces the query's revision for a transaction that reads its own writes. */
export function readRange(
  { versions }: KvState,
  query: RangeQuery,
  revisionOf?: (key: Key) => Revision,
): KeyRange {
  const { end, revision = null } = query;
  const scan = new RangeScan(versions, query);
  if (end === null) {
    const id = versions.idOf(query.key);
    if (id !== NO_KEY) scan.add(query.key, id, revisionOf?.(query.key) ?? revision);
    return scan;
  }
  for (const [key, id] of versions.from(query.key)) {
    if (end !== "" && key >= end) break;
    if (!scan.add(key, id, revisionOf?.(key) ?? revision)) break;
  }
  return scan;
}

class RangeScan implements KeyRange {
  readonly keys: Key[] = [];
  byteLength = 0;
  count = 0;
  readonly #slots: Slot[] = [];

  constructor(
    private readonly versions: KeyVersions,
    private readonly query: RangeQuery,
  ) {}

  get more(): boolean {
    return this.count > this.keys.length;
  }

  /** Adds the key if it exists at the revision. Returns whether the scan continues. */
  add(key: Key, id: KeyId, at: Revision | null): boolean {
    const { query, versions } = this;
    const slot = at === null ? versions.newest(id) : versions.at(id, at);
    if (slot === NO_SLOT) return true;
    const item = versions.open(slot);
    if (item.isTombstone) return true;
    if (++this.count > (query.limit ?? Number.POSITIVE_INFINITY)) return query.countsAll === true;
    const bytes = this.byteLength + (query.keysOnly ? key.length : item.byteLength);
    if (this.count > 1 && bytes > (query.bytesMax ?? Number.POSITIVE_INFINITY)) return false;
    this.byteLength = bytes;
    this.keys.push(key);
    this.#slots.push(slot);
    return true;
  }

  items(): KeyValue[] {
    return this.keys.map((key, at) => {
      const item = this.versions.open(this.#slots[at] ?? NO_SLOT);
      return this.query.keysOnly ? item.toKeyOnly(key) : item.toKeyValue(key);
    });
  }
}

export function readHistory(
  { compactedRevision, versions }: KvState,
  key: Key,
  { before, bytesMax, limit }: HistoryQuery,
): KeyHistory {
  const slots: Slot[] = [];
  let byteLength = 0;
  let more = false;
  let isOldest = false;
  const id = versions.idOf(key);
  const newest = id === NO_KEY ? NO_SLOT : versions.newest(id);
  for (let slot = newest; slot !== NO_SLOT && !isOldest; slot = versions.before(slot)) {
    const revision = versions.revisionOf(slot);
    // Of the compacted versions, only the one that was current at the compaction is readable.
    isOldest = revision <= compactedRevision;
    const item = versions.open(slot);
    if (isOldest && item.isTombstone) break;
    if (before !== null && revision >= before) continue;
    more = slots.length >= limit || (slots.length > 0 && byteLength + item.byteLength > bytesMax);
    if (more) break;
    byteLength += item.byteLength;
    slots.push(slot);
  }
  const changeAt = (slot: Slot): KeyChange => {
    const item = versions.open(slot);
    return { revision: item.modRevision, item: item.isTombstone ? null : item.toKeyValue(key) };
  };
  return { byteLength, more, changes: () => slots.map(changeAt) };
}
