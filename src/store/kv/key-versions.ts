/**
 * All keys with their versions. Those of a key form a list from the newest to the oldest.
 *
 * Which versions the state is done with depends on the log's entries alone: it frees them. A freed
 * version stays in memory as long as a pin covers it, so that a list, a snapshot or a backup reads
 * one state to its end while new entries are applied.
 */
import { assert } from "../../base/assert";
import type { Extent } from "../../codec/byte-writer";
import type { Key, Revision } from "../../model/types";
import { encodeItem, type ItemFields, type NewItem } from "./item-bytes";
import { ItemMemory, NO_SLOT, type Slot } from "./item-memory";
import { type KeyId, KeyIndex, NO_KEY } from "./key-index";
import { LargeNumberTable, NumberTable } from "./number-tables";
import { SortedKeys } from "./sorted-keys";

/** Revisions whose state can be read until it is released. */
export interface Pin {
  readonly from: Revision;
  readonly to: Revision;
  release(): void;
}

/** How many held versions are looked at in one turn once a pin is released. */
const SWEEP_MAX = 2048;

export class KeyVersions {
  readonly #items = new ItemMemory();
  readonly #index = new KeyIndex((id, key) => this.#items.open(this.newest(id)).key() === key);
  /** Touched only when a key comes or goes, because finding a place in the order is expensive. */
  readonly #order = new SortedKeys();
  /** By key id: the slot of its newest version. */
  readonly #newest = new NumberTable();
  /** By slot: the versions before and after it, and its revision. */
  readonly #older = new NumberTable();
  readonly #newer = new NumberTable();
  readonly #revisions = new LargeNumberTable();
  readonly #freeIds: KeyId[] = [];
  #lastId: KeyId = NO_KEY;
  readonly #pins = new Set<Pin>();
  /** Freed versions that were needed when they were freed, those of a key from the oldest on. */
  readonly #held = new Set<Slot>();
  /** How many versions were ever held. */
  #holds = 0;
  /** Goes through `#held` after a pin was released; null when all of it was looked at. */
  #sweep: Iterator<Slot> | null = null;

  /** Freed versions that are kept for pins. */
  get heldCount(): number {
    return this.#held.size;
  }

  /** `NO_KEY` where no version of the key is kept. */
  idOf(key: Key): KeyId {
    return this.#index.get(key);
  }

  /** The newest version of a key, which may be a tombstone. */
  newest(id: KeyId): Slot {
    return this.#newest.get(id);
  }
  /** The version before it, `NO_SLOT` where none is kept. */
  before(slot: Slot): Slot {
    return this.#older.get(slot);
  }
  /** The version behind it, `NO_SLOT` for the newest. */
  after(slot: Slot): Slot {
    return this.#newer.get(slot);
  }
  revisionOf(slot: Slot): Revision {
    return this.#revisions.get(slot) as Revision;
  }

  /** The version that was in force at `revision`; `NO_SLOT` where the key did not exist yet. */
  at(id: KeyId, revision: Revision): Slot {
    let slot = this.newest(id);
    while (slot !== NO_SLOT && this.revisionOf(slot) > revision) slot = this.before(slot);
    return slot;
  }

  /** A version's fields, for use until the next call. */
  open(slot: Slot): ItemFields {
    return this.#items.open(slot);
  }
  /** Where a version's bytes are, until the next change. */
  extentOf(slot: Slot): Extent {
    return this.#items.extentOf(slot);
  }

  get lastSlot(): Slot {
    return this.#items.lastSlot;
  }
  /** Whether there is a version that was not freed. */
  isKept(slot: Slot): boolean {
    return this.#items.has(slot) && !this.isFreed(slot);
  }
  /**
   * Whether a version is found by its key and among the others of that, and its bytes make sense
   * where a hash of its fields tells nothing.
   */
  isSound(slot: Slot, item: ItemFields): boolean {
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
    if (id === NO_KEY) this.#order.add(item.key, this.#enter(item.key, slot));
    else this.#putBehind(this.newest(id), slot, id);
    this.#revisions.set(slot, item.modRevision);
    return slot;
  }

  /** Adds a key with a version that was written elsewhere; `appendOrder` completes it. */
  take(key: Key, item: ItemFields): KeyId {
    const slot = this.#items.add(item);
    this.#revisions.set(slot, item.modRevision);
    return this.#enter(key, slot);
  }

  /** Puts taken keys into the order, behind all that are there. */
  appendOrder(keys: Key[], ids: KeyId[]): void {
    this.#order.append(keys, ids);
  }

  /**
   * Adds a version that was written elsewhere, behind the older ones of its key and before a
   * present one that was taken.
   */
  takeOlder(item: ItemFields): Slot {
    const key = item.key();
    const id = this.idOf(key);
    const slot = this.#items.add(item);
    this.#revisions.set(slot, item.modRevision);
    if (id === NO_KEY) {
      this.#order.add(key, this.#enter(key, slot));
      return slot;
    }
    const newest = this.newest(id);
    const isNewest =
      this.revisionOf(newest) === item.modRevision
        ? // Earlier versions wrote a key once for each time that a condition named its revision.
          this.open(newest).version < item.version
        : this.revisionOf(newest) < item.modRevision;
    if (isNewest) {
      this.#putBehind(newest, slot, id);
    } else {
      this.#link(this.before(newest), slot);
      this.#link(slot, newest);
    }
    return slot;
  }

  /** The state needs this version no longer. A newest one must be a tombstone. */
  free(slot: Slot): void {
    if (this.#isNeeded(slot)) {
      this.#held.add(slot);
      this.#holds++;
    } else this.#release(slot);
    if (this.#sweep !== null) this.#sweepHeld(SWEEP_MAX / 64);
  }
  /** Whether it was freed and is kept for a pin. */
  isFreed(slot: Slot): boolean {
    return this.#held.size > 0 && this.#held.has(slot);
  }

  /** Keeps the versions that are in force at these revisions, both included, or come in between. */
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

  /** The keys in their order from `start` on, deleted ones too while a version is kept. */
  from(start: Key): Iterable<readonly [key: Key, id: KeyId]> {
    return this.#order.from(start);
  }
  /** All of them, in runs between which anything may change. */
  runs(): Iterable<readonly KeyId[]> {
    return this.#order.runs();
  }

  #enter(key: Key, slot: Slot): KeyId {
    const id = this.#freeIds.pop() ?? ++this.#lastId;
    this.#newest.set(id, slot);
    this.#older.set(slot, NO_SLOT);
    this.#newer.set(slot, NO_SLOT);
    this.#index.add(key, id);
    return id;
  }

  #putBehind(older: Slot, slot: Slot, id: KeyId): void {
    this.#link(older, slot);
    this.#newer.set(slot, NO_SLOT);
    this.#newest.set(id, slot);
  }

  #link(older: Slot, newer: Slot): void {
    if (older !== NO_SLOT) this.#newer.set(older, newer);
    if (newer !== NO_SLOT) this.#older.set(newer, older);
  }

  #isNeeded(slot: Slot): boolean {
    // Without its tombstone an older version would seem to be in force still.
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
    if (newer === NO_SLOT) this.#forget(slot);
    else this.#link(this.before(slot), newer);
    this.#items.remove(slot);
  }

  /** The key's last version goes. */
  #forget(slot: Slot): void {
    assert(this.before(slot) === NO_SLOT, "a key is forgotten with its last version");
    const key = this.open(slot).key();
    const id = this.idOf(key);
    this.#index.delete(key, id);
    this.#order.delete(key);
    // A run of ids that was gathered before may still hold this one.
    this.#newest.set(id, NO_SLOT);
    this.#freeIds.push(id);
  }

  /** Releases what was held for pins that are gone, a part at a time. */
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
