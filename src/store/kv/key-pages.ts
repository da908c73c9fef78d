/** Pages of keys, and of the versions of one key, at any revision that is kept. */
import type { KeySpan, SpanPart } from "../../model/txn";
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
export interface KeyPage<Item = KeyValue> {
  readonly items: readonly Item[];
  readonly more: boolean;
}

/** How much of a span is read, and of which revision: null for the present. */
export interface SpanOptions extends Pick<SpanPart, "limit"> {
  readonly revision?: Revision | null;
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

/** Some of the keys of `state`, in the order of their bytes, each as `read` makes it. */
export function pageOf<Item>(
  state: KvState,
  { prefix, after, limit, bytesMax, revision = null }: KeyRange,
  read: (item: ItemFields, key: Key) => Item,
): KeyPage<Item> {
  const items: Item[] = [];
  let bytes = 0;
  const start = after !== null && after > prefix ? after : prefix;
  for (const [key, id] of state.versions.from(start)) {
    if (key === after) continue;
    // Keys with one prefix lie side by side, as their bytes do.
    if (!key.startsWith(prefix)) break;
    const item = versionAt(state, id, revision);
    if (item === null) continue;
    if (items.length >= limit) return { items, more: true };
    bytes += item.byteLength;
    if (bytes > bytesMax && items.length > 0) return { items, more: true };
    items.push(read(item, key));
  }
  return { items, more: false };
}

/** The first keys of a span, in the order of their bytes, and how many it has in all. */
export function itemsWithin<Item>(
  state: KvState,
  span: KeySpan,
  { limit, revision = null }: SpanOptions,
  read: (item: ItemFields, key: Key) => Item,
): { readonly items: readonly Item[]; readonly count: number } {
  const items: Item[] = [];
  let count = 0;
  for (const [key, id] of keysWithin(state, span)) {
    const item = versionAt(state, id, revision);
    if (item === null) continue;
    if (count++ < limit) items.push(read(item, key));
  }
  return { items, count };
}
