/** Pages of keys, and of the versions of one key, at any revision that is kept. */
import { endOfPrefix } from "../../model/key";
import type { KeySpan } from "../../model/txn";
import type { Key, KeyValue, Revision } from "../../model/types";
import type { ItemFields } from "./item-bytes";
import { NO_SLOT } from "./item-memory";
import { type KeyId, NO_KEY } from "./key-index";
import type { KvState } from "./kv-state";
import { keysWithin } from "./txn-fold";

/** Which keys to list. */
export interface KeyRange {
  readonly prefix: Key;
  /** Only keys after this one; null from the first. */
  readonly after: Key | null;
  /** At most so many items. */
  readonly limit: number;
  /** Stop after so many bytes of keys and values, but not before the first item. */
  readonly bytesMax: number;
  /** null for the present. */
  readonly revision?: Revision | null;
}

/** Some keys, in key order, and whether the range holds more. */
export interface KeyPage {
  readonly items: readonly KeyValue[];
  readonly more: boolean;
}

/** How much of a span to read, and at which revision. */
export interface ScanOptions extends Pick<KeyRange, "limit" | "revision"> {
  /** Stop before keys and values exceed this size, but not before the first item. */
  readonly bytesMax?: number;
}

export interface RangeResult {
  readonly items: readonly KeyValue[];
  /** The number of keys found, including those beyond `limit`. */
  readonly count: number;
}

/** One change of a key: a version, or the end of its life. */
export interface KeyChange<Item = KeyValue> {
  readonly revision: Revision;
  /** null where it was deleted. */
  readonly item: Item | null;
}
export interface ChangeRange {
  /** Only changes before this revision; null from the newest. */
  readonly before: Revision | null;
  readonly bytesMax: number;
  readonly limit: number;
}

/** The version of a key that was in force at a revision; null where it was absent. */
export function versionAt(state: KvState, id: KeyId, at: Revision | null): ItemFields | null {
  if (at === null) return state.present(id);
  const slot = state.versions.at(id, at);
  if (slot === NO_SLOT) return null;
  const item = state.versions.open(slot);
  return item.isTombstone ? null : item;
}

/** The changes of a key that can be read, from the newest on, each item as `read` makes it. */
export function changesOf<Item>(
  state: KvState,
  key: Key,
  { before, bytesMax, limit }: ChangeRange,
  read: (item: ItemFields) => Item,
): { readonly changes: readonly KeyChange<Item>[]; readonly more: boolean } {
  const { compactedRevision, versions } = state;
  const changes: KeyChange<Item>[] = [];
  let bytes = 0;
  let isOldest = false;
  const id = versions.idOf(key);
  const newest = id === NO_KEY ? NO_SLOT : versions.newest(id);
  for (let slot = newest; slot !== NO_SLOT && !isOldest; slot = versions.before(slot)) {
    const revision = versions.revisionOf(slot);
    // Of what was compacted only the version that was in force then is kept.
    isOldest = revision <= compactedRevision;
    const item = versions.open(slot);
    if (isOldest && item.isTombstone) break;
    if (before !== null && revision >= before) continue;
    bytes += item.byteLength;
    const isFull = changes.length >= limit || (bytes > bytesMax && changes.length > 0);
    if (isFull) return { changes, more: true };
    changes.push({ revision, item: item.isTombstone ? null : read(item) });
  }
  return { changes, more: false };
}

/** The span of the keys that have the prefix and follow `after`. */
export const spanOfPage = ({ after, prefix }: KeyRange): KeySpan => ({
  key: after !== null && after >= prefix ? (`${after}\0` as Key) : prefix,
  end: endOfPrefix(prefix),
});

/**
 * Calls `visit` for the first keys of a span, in byte order, and returns the number of keys found.
 * Keys beyond `limit` are only counted. The scan ends at `countMax` keys, or at the first key that
 * exceeds `bytesMax`, which is counted but not visited.
 */
export function scanRange(
  state: KvState,
  span: KeySpan,
  { limit, bytesMax = Number.POSITIVE_INFINITY, revision = null }: ScanOptions,
  countMax: number,
  visit: (item: ItemFields, key: Key) => void,
): number {
  if (countMax === 0) return 0;
  const { end } = span;
  let count = 0;
  let bytes = 0;
  // A single key is looked up directly. Other spans use the tree's iterator without a wrapper.
  for (const [key, id] of end === null ? keysWithin(state, span) : state.versions.from(span.key)) {
    if (end !== null && end !== "" && key >= end) break;
    const item = versionAt(state, id, revision);
    if (item === null) continue;
    if (++count <= limit) {
      bytes += item.byteLength;
      if (bytes > bytesMax && count > 1) break;
      visit(item, key);
    }
    if (count >= countMax) break;
  }
  return count;
}
