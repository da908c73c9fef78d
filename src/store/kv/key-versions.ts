/**
 * Multi-version storage of keys. The versions of each key form a linked list from newest to oldest.
 *
 * When a version is freed depends only on the log. A freed version stays in memory while a pin
 * covers it, so that a list, snapshot or backup can read a consistent state while entries are
 * applied.
 */
import { assert } from "../../base/assert";
import type { ByteSlice } from "../../codec/byte-writer";
import type { KeySpan } from "../../model/txn";
import type { Key, Revision } from "../../model/types";
import { encodeItem, type ItemFields, type NewItem } from "./item-bytes";
import { ItemMemory, NO_SLOT, type Slot } from "./item-memory";
import { type KeyId, KeyIndex, NO_KEY } from "./key-index";
import { LargeNumberTable, NumberTable } from "./number-tables";
import { SortedKeys } from "./sorted-keys";

/** Keeps a range of revisions readable until it is released. */
export interface Pin {
  readonly from: Revision;
  readonly to: Revision;
  release(): void;
}

/** The result of counting the first part of a span. */
export interface PartialCount {
  readonly count: number;
  /** The number of keys that were examined one by one. */
  readonly work: number;
  /** The part that remains to be counted, or null if the count is complete. */
  readonly rest: KeySpan | null;
}

/** Maximum number of held versions that are checked at once when a pin is released. */
const SWEEP_MAX = 2048;

export class KeyVersions {
  readonly #items = new ItemMemory();
  readonly #index = new KeyIndex((id, key) => this.#items.open(this.newest(id)).key() === key);
  /** Updated only when a key is added or removed, because a tree lookup is expensive. */
  readonly #order = new SortedKeys();
  /** By key id: the slot of its newest version. */
  readonly #newest = new NumberTable();
  /** By slot: the previous version, the next version and the revision. */
  readonly #older = new NumberTable();
  readonly #newer = new NumberTable();
  readonly #revisions = new LargeNumberTable();
  readonly #freeIds: KeyId[] = [];
  #lastId: KeyId = NO_KEY;
  readonly #pins = new Set<Pin>();
  /** Freed versions that a pin still needed. Those of one key are ordered oldest first. */
  readonly #held = new Set<Slot>();
  /** The total number of versions that were ever held. */
  #holds = 0;
  /** Iterates over `#held` after a pin was released; null when the sweep is complete. */
  #sweep: Iterator<Slot> | null = null;

  /** The number of freed versions that are retained for pins. */
  get heldCount(): number {
    return this.#held.size;
  }

  /** Returns `NO_KEY` if no version of the key is retained. */
  idOf(key: Key): KeyId {
    return this.#index.get(key);
  }

  /** The newest version of a key, which may be a tombstone. */
  newest(id: KeyId): Slot {
    return this.#newest.get(id);
  }
  /** The previous version, or `NO_SLOT` if none is retained. */
  before(slot: Slot): Slot {
    return this.#older.get(slot);
  }
  /** The next version, or `NO_SLOT` if this is the newest. */
  after(slot: Slot): Slot {
    return this.#newer.get(slot);
  }
  revisionOf(slot: Slot): Revision {
    return this.#revisions.get(slot) as Revision;
  }

  /** The version that was current at `revision`, or `NO_SLOT` if the key did not exist yet. */
  at(id: KeyId, revision: Revision): Slot {
    let slot = this.newest(id);
    while (slot !== NO_SLOT && this.revisionOf(slot) > revision) slot = this.before(slot);
    return slot;
  }

  /** Returns a version's fields. They are valid until the next call. */
  open(slot: Slot): ItemFields {
    return this.#items.open(slot);
  }
  /** Returns a version's bytes. They are valid until the next change. */
  extentOf(slot: Slot): ByteSlice {
    return this.#items.extentOf(slot);
  }

  get lastSlot(): Slot {
    return this.#items.lastSlot;
  }
  /** Whether the slot holds a version that has not been freed. */
  isKept(slot: Slot): boolean {
    return this.#items.has(slot) && !this.isFreed(slot);
  }
  /**
   * Checks what the state hash does not cover: the item's length and tombstone flag, its links, and
   * its entry in the key index.
   */
  isConsistent(slot: Slot, item: ItemFields): boolean {
    if (item.end !== this.extentOf(slot).end) return false;
    if (item.isTombstone !== (item.version === 0)) return false;
    if (item.modRevision !== this.revisionOf(slot)) return false;
    const newer = this.after(slot);
    if (newer !== NO_SLOT) return this.before(newer) === slot;
    return this.#index.get(item.key(), (id) => this.newest(id) === slot) !== NO_KEY;
  }

  /** Adds a key's newest version; `id` is `NO_KEY` for a new key. */
  add(id: KeyId, item: NewItem): Slot {
    const slot = this.#items.add(encodeItem(item));
    if (id === NO_KEY) this.#order.add(item.key, this.#addKey(item.key, slot));
    else this.#appendVersion(this.newest(id), slot, id);
    this.#revisions.set(slot, item.modRevision);
    return slot;
  }

  /** Adds a key from a snapshot. The caller must later pass it to `appendOrder`. */
  take(key: Key, item: ItemFields): KeyId {
    const slot = this.#items.add(item);
    this.#revisions.set(slot, item.modRevision);
    return this.#addKey(key, slot);
  }

  /** Appends loaded keys to the sorted order. They must sort after all existing keys. */
  appendOrder(keys: Key[], ids: KeyId[]): void {
    this.#order.append(keys, ids);
  }

  /**
   * Adds a historical version from a snapshot. It is linked after the key's older versions and
   * before its current one.
   */
  loadOlder(item: ItemFields): Slot {
    const key = item.key();
    const id = this.idOf(key);
    const slot = this.#items.add(item);
    this.#revisions.set(slot, item.modRevision);
    if (id === NO_KEY) {
      this.#order.add(key, this.#addKey(key, slot));
      return slot;
    }
    const newest = this.newest(id);
    const isNewest =
      this.revisionOf(newest) === item.modRevision
        ? // Earlier releases wrote a key once for each condition that matched its revision.
          this.open(newest).version < item.version
        : this.revisionOf(newest) < item.modRevision;
    if (isNewest) {
      this.#appendVersion(newest, slot, id);
    } else {
      this.#link(this.before(newest), slot);
      this.#link(slot, newest);
    }
    return slot;
  }

  /** Frees a version. The newest version of a key may be freed only if it is a tombstone. */
  free(slot: Slot): void {
    if (this.#isNeeded(slot)) {
      this.#held.add(slot);
      this.#holds++;
    } else this.#release(slot);
    if (this.#sweep !== null) this.#sweepHeld(SWEEP_MAX / 64);
  }
  /** Whether the version was freed but is still held for a pin. */
  isFreed(slot: Slot): boolean {
    return this.#held.size > 0 && this.#held.has(slot);
  }

  /** Retains every version that is current at some revision in [from, to]. */
  pin(from: Revision, to = from): Pin {
    const holdsBefore = this.#holds;
    const pin = {
      from,
      to,
      release: () => {
        if (!this.#pins.delete(pin) || this.#holds === holdsBefore) return;
        this.#sweep = this.#held.values();
        this.#sweepHeld(SWEEP_MAX);
      },
    };
    this.#pins.add(pin);
    return pin;
  }

  /**
   * Iterates over the keys from `start` in order, including deleted keys with retained versions.
   */
  from(start: Key): Iterable<readonly [key: Key, id: KeyId]> {
    return this.#order.from(start);
  }

  /**
   * Yields the keys of a span in order, including deleted keys with retained versions. The state
   * may change between two steps: the iteration continues after the last key that it yielded.
   */
  *retained(span: KeySpan, isDescending = false): Generator<readonly [key: Key, id: KeyId], void> {
    if (span.end !== null) return yield* this.#order.within(span.key, span.end, isDescending);
    const id = this.idOf(span.key);
    if (id !== NO_KEY) yield [span.key, id];
  }

  /**
   * Like `retained`, but skips the keys that were deleted at or before `revision` and have not been
   * set since. With `revision` null, it yields exactly the keys that exist. Otherwise it also yields
   * keys that changed later, so the caller checks each one with `at`.
   */
  *live(
    span: KeySpan,
    revision: Revision | null,
    isDescending = false,
  ): Generator<readonly [key: Key, id: KeyId], void> {
    for (const found of this.retained(span, isDescending)) {
      const item = this.open(this.newest(found[1]));
      if (!item.isTombstone || (revision !== null && item.modRevision > revision)) yield found;
    }
  }

  /**
   * Counts the keys of a span that exist at `revision`, or now if it is null. It stops after about
   * `workMax` keys that it had to examine one by one.
   */
  count(span: KeySpan, revision: Revision | null, workMax = Infinity): PartialCount {
    let count = 0;
    let work = 0;
    for (const [key, id] of this.live(span, revision)) {
      if (work > 0 && work >= workMax) return { count, work, rest: { key, end: span.end } };
      work++;
      const slot = revision === null ? this.newest(id) : this.at(id, revision);
      if (slot !== NO_SLOT && !this.open(slot).isTombstone) count++;
    }
    return { count, work, rest: null };
  }

  /** Iterates over all key IDs in batches. The state may change between batches. */
  runs(): Iterable<readonly KeyId[]> {
    return this.#order.runs();
  }

  #addKey(key: Key, slot: Slot): KeyId {
    const id = this.#freeIds.pop() ?? ++this.#lastId;
    this.#newest.set(id, slot);
    this.#older.set(slot, NO_SLOT);
    this.#newer.set(slot, NO_SLOT);
    this.#index.add(key, id);
    return id;
  }

  #appendVersion(older: Slot, slot: Slot, id: KeyId): void {
    this.#link(older, slot);
    this.#newer.set(slot, NO_SLOT);
    this.#newest.set(id, slot);
  }

  #link(older: Slot, newer: Slot): void {
    if (older !== NO_SLOT) this.#newer.set(older, newer);
    if (newer !== NO_SLOT) this.#older.set(newer, older);
  }

  #isNeeded(slot: Slot): boolean {
    // Without the tombstone, the older version would appear to be current.
    if (this.before(slot) !== NO_SLOT && this.open(slot).isTombstone) return true;
    if (this.#pins.size === 0) return false;
    const since = this.revisionOf(slot);
    const newer = this.#newer.get(slot);
    const until = newer === NO_SLOT ? Number.POSITIVE_INFINITY : this.revisionOf(newer);
    for (const { from, to } of this.#pins) if (since <= to && until > from) return true;
    return false;
  }

  #release(slot: Slot): void {
    const newer = this.#newer.get(slot);
    if (newer === NO_SLOT) this.#removeKey(slot);
    else this.#link(this.before(slot), newer);
    this.#items.remove(slot);
  }

  /** Removes a key together with its last version. */
  #removeKey(slot: Slot): void {
    assert(this.before(slot) === NO_SLOT, "a key is removed only with its last version");
    const key = this.open(slot).key();
    const id = this.idOf(key);
    this.#index.delete(key, id);
    this.#order.delete(key);
    // A batch from `runs` may still contain this ID.
    this.#newest.set(id, NO_SLOT);
    this.#freeIds.push(id);
  }

  /** Checks up to `count` held versions and releases those that no pin needs. */
  #sweepHeld(count: number): void {
    for (let left = count; left > 0; left--) {
      const next = this.#sweep?.next();
      if (next === undefined || next.done) {
        this.#sweep = null;
        return;
      }
      if (this.#isNeeded(next.value)) continue;
      this.#held.delete(next.value);
      this.#release(next.value);
    }
  }
}
