/**
 * Sorts the versions that a range has found. It is a bottom-up merge sort, because that can pause:
 * each pass merges pairs of sorted runs, of width 1, then 2, then 4.
 *
 * Each version is first read once for its rank, the number by which it is sorted: a revision, its
 * version number, or the first bytes of its value.
 */
import { compareBytes } from "../../base/bytes";
import type { Sliced } from "../../base/sliced";
import type { Selection } from "../../model/txn";
import type { ItemFields } from "./item-bytes";
import { NO_SLOT, type Slot } from "./item-memory";
import type { KeyVersions } from "./key-versions";

type SortOrder = Pick<Selection, "isDescending" | "sortBy">;

/** How many leading bytes of a value form its rank. A double holds them exactly. */
const RANK_BYTES = 6;
/** A comparison of two ranks costs this share of a unit of work. */
const RANK_UNITS = 1 / 16;
/** A merge offers to pause after this many units. */
const STEP_UNITS = 16;

/** Returns the first `limit` slots in the order of `selection`. Equal items keep their order. */
export function* sortSlots(
  versions: KeyVersions,
  slots: readonly Slot[],
  selection: SortOrder,
  limit: number,
): Sliced<Iterable<Slot>> {
  const { length } = slots;
  const order = new Order(versions, slots, selection);
  let source = new Uint32Array(length);
  let merged = new Uint32Array(length);
  for (let position = 0; position < length; position++) {
    order.rank(position);
    source[position] = position;
    yield 1;
  }
  for (let width = 1; width < length; width *= 2) {
    for (let start = 0; start < length; start += 2 * width) {
      // Only the first `limit` elements of a run can be part of the result.
      const kept = Math.min(width, limit);
      const leftEnd = Math.min(start + kept, length);
      const rightEnd = Math.min(start + width + kept, length);
      const end = Math.min(start + Math.min(2 * width, limit), length);
      for (let at = start, left = start, right = start + width; at < end; at++) {
        const takesRight =
          left >= leftEnd ||
          (right < rightEnd && order.precedes(source[right] ?? 0, source[left] ?? 0));
        merged[at] = source[takesRight ? right++ : left++] ?? 0;
        if (order.units >= STEP_UNITS) yield order.takeUnits();
      }
    }
    [source, merged] = [merged, source];
  }
  const positions = source.subarray(0, Math.min(length, limit));
  return { [Symbol.iterator]: () => slotsAt(slots, positions) };
}

function* slotsAt(slots: readonly Slot[], positions: Uint32Array): Generator<Slot, void> {
  for (const position of positions) yield slots[position] ?? NO_SLOT;
}

/** Compares positions in a list of slots. Only values with equal ranks need to be read again. */
class Order {
  /** The work since the last `takeUnits`. */
  units = 0;
  readonly #ranks: Float64Array;

  constructor(
    private readonly versions: KeyVersions,
    private readonly slots: readonly Slot[],
    private readonly selection: SortOrder,
  ) {
    this.#ranks = new Float64Array(slots.length);
  }

  rank(position: number): void {
    this.#ranks[position] = rankOf(this.#open(position), this.selection.sortBy);
  }

  precedes(one: number, other: number): boolean {
    const { isDescending, sortBy } = this.selection;
    this.units += RANK_UNITS;
    let order = (this.#ranks[one] ?? 0) - (this.#ranks[other] ?? 0);
    if (order === 0 && sortBy === "value") {
      const value = this.#valueAt(one);
      this.units += 1 + value.length / 1024;
      order = compareBytes(value, this.#valueAt(other));
    }
    return isDescending ? order > 0 : order < 0;
  }

  takeUnits(): number {
    const { units } = this;
    this.units = 0;
    return units;
  }

  #open(position: number): ItemFields {
    return this.versions.open(this.slots[position] ?? NO_SLOT);
  }

  #valueAt(position: number): Uint8Array {
    const { bytes, valueEnd, valueStart } = this.#open(position);
    return bytes.subarray(valueStart, valueEnd);
  }
}

function rankOf(item: ItemFields, sortBy: Selection["sortBy"]): number {
  switch (sortBy) {
    case "key":
      // The slots are in key order already.
      return 0;
    case "version":
      return item.version;
    case "create":
      return item.createRevision;
    case "mod":
      return item.modRevision;
    case "value": {
      let rank = 0;
      for (let at = item.valueStart; at < item.valueStart + RANK_BYTES; at++) {
        rank = rank * 256 + (at < item.valueEnd ? (item.bytes[at] ?? 0) : 0);
      }
      return rank;
    }
  }
}
