/**
 * Finds the changes that concern a watch. Blocks of the history are sorted by key when they are
 * first needed, so that watches which catch up together do not each read every change.
 *
 * By default, blocks have 4,096, 512 or 64 changes, and start at a multiple of their size. A block
 * is used only while all of its changes are retained. For a history of positions 60 to 1,029:
 *
 *     60 to 63        read one by one
 *     64 to 511       seven blocks of 64, each with a binary search for the watched keys
 *     512 to 1,023    one block of 512
 *     1,024 to 1,029  read one by one
 *
 * A sorted block holds two bytes for each change, and no keys.
 */
import { bisect } from "../../base/bisect";
import { isWithin, type KeySpan } from "../../model/txn";
import type { Key } from "../../model/types";
import type { ChangeReader } from "../../store/kv/change-reader";

/** The ratio between one size of block and the next. There are three sizes. */
const GROWTH = 8;

/** Counts the changes that were read or matched. */
export interface WorkMeter {
  work: number;
}

interface IndexLimits {
  readonly watchBlockChanges: number;
  readonly watchCacheBytes: number;
}

/** The offsets of a block's changes in the order of their keys, or null if it cannot be sorted. */
type Order = Uint16Array | null;

export class HistoryIndex {
  /** Largest first. Each has its blocks by their first position. */
  readonly #levels: readonly { readonly size: number; readonly blocks: Map<number, Order> }[];

  constructor(
    private readonly changes: ChangeReader,
    private readonly limits: IndexLimits,
  ) {
    this.#levels = [GROWTH * GROWTH, GROWTH, 1].map((factor) => ({
      size: factor * limits.watchBlockChanges,
      blocks: new Map(),
    }));
  }

  /** Must be called when positions become invalid. */
  clear(): void {
    for (const { blocks } of this.#levels) blocks.clear();
  }

  /** Returns the positions in [start, end) whose keys lie in one of the spans, in order. */
  findMatches(spans: readonly KeySpan[], start: number, end: number, meter: WorkMeter): number[] {
    const matches: number[] = [];
    for (let position = start; position < end;) {
      position = this.#searchBlock(spans, position, end - start, meter, (match) => {
        if (match < end) matches.push(match);
      });
    }
    meter.work += matches.length;
    // Overlapping spans find a change more than once.
    return matches.sort((a, b) => a - b).filter((match, at) => match !== matches[at + 1]);
  }

  /**
   * Returns the position of the first match in [start, end), or else `end`. It stops before that
   * once the meter has reached `workMax`.
   */
  skipUnrelated(
    spans: readonly KeySpan[],
    start: number,
    end: number,
    meter: WorkMeter,
    workMax: number,
  ): number {
    let [position, first] = [start, end];
    while (position < first && meter.work < workMax) {
      // Blocks grow with the distance skipped, so a watch with frequent matches sorts nothing.
      position = this.#searchBlock(spans, position, GROWTH * (position - start), meter, (match) => {
        first = Math.min(first, match);
      });
    }
    return Math.min(position, first);
  }

  /** Reports matches from `position` to the end of its block, in any order. Returns that end. */
  #searchBlock(
    spans: readonly KeySpan[],
    position: number,
    sizeMax: number,
    meter: WorkMeter,
    onMatch: (position: number) => void,
  ): number {
    const { changes } = this;
    for (const { blocks, size } of this.#levels) {
      const start = position - (position % size);
      if (size > sizeMax || start < changes.first || start + size > changes.end) continue;
      // With many spans, reading a small block is cheaper than searching it for each.
      if (spans.length * Math.log2(size) > size) continue;
      const order = blocks.getOrInsertComputed(start, () => this.#sort(start, size, meter));
      if (!order) continue;
      const keyAt = (rank: number): Key => {
        meter.work++;
        return changes.keyAt(start + (order[rank] ?? 0));
      };
      for (const span of spans) {
        const low = bisect(0, size, (rank) => keyAt(rank) < span.key);
        const high = bisect(low, size, (rank) => isWithin(keyAt(rank), span));
        for (let rank = low; rank < high; rank++) {
          const match = start + (order[rank] ?? 0);
          if (match >= position) onMatch(match);
        }
      }
      return start + size;
    }
    const key = changes.keyAt(position);
    if (spans.some((span) => isWithin(key, span))) onMatch(position);
    else meter.work++;
    return position + 1;
  }

  #sort(start: number, size: number, meter: WorkMeter): Order {
    meter.work += size;
    const entries: { readonly key: Key; readonly offset: number }[] = [];
    for (let offset = 0, bytes = 0; offset < size; offset++) {
      const key = this.changes.keyAt(start + offset);
      bytes += key.length;
      if (bytes > this.limits.watchCacheBytes) return null;
      entries.push({ key, offset });
    }
    entries.sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)));
    return Uint16Array.from(entries, ({ offset }) => offset);
  }
}
