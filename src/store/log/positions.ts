/** Maps the index of a log entry to its position on disk. */
import { assert } from "../../base/assert";
import { asInteger } from "../../codec/byte-reader";
import type { LogIndex } from "../../model/types";

/** Small enough that a short log takes only 8 KiB. Tests and simulations open thousands of logs. */
const CHUNK_ENTRIES = 1024;
/** Offsets are below this limit, so the segment and offset can be packed into one safe integer. */
const OFFSET_LIMIT = 2 ** 32;

export interface Position {
  /** The segment's sequence number. */
  readonly segment: number;
  /** Bytes from the start of the segment. */
  readonly offset: number;
}

const getChunkNumber = (index: LogIndex): number => Math.floor((index - 1) / CHUNK_ENTRIES);

/**
 * Stores one number per entry in fixed-size chunks. A million entries take 8 MB, growing never
 * copies a chunk, and the chunks of a removed prefix are freed.
 */
export class Positions {
  /** Indexed by chunk number, because the log can start at any index. */
  readonly #chunks = new Map<number, Float64Array>();

  set(index: LogIndex, segment: number, offset: number): void {
    assert(offset < OFFSET_LIMIT, "an offset within a segment is below 4 GiB");
    const number = getChunkNumber(index);
    let chunk = this.#chunks.get(number);
    if (!chunk) {
      chunk = new Float64Array(CHUNK_ENTRIES);
      this.#chunks.set(number, chunk);
    }
    chunk[(index - 1) % CHUNK_ENTRIES] = segment * OFFSET_LIMIT + offset;
  }

  get(index: LogIndex): Position {
    const packed = this.#chunks.get(getChunkNumber(index))?.[(index - 1) % CHUNK_ENTRIES];
    assert(packed !== undefined && packed > 0, "an entry of the log has a position");
    const segment = Math.floor(packed / OFFSET_LIMIT);
    return { segment, offset: asInteger(packed - segment * OFFSET_LIMIT) };
  }

  /** Frees the chunks that contain only entries up to `index`. */
  truncatePrefix(index: LogIndex): void {
    const kept = Math.floor(index / CHUNK_ENTRIES);
    for (const number of this.#chunks.keys()) if (number < kept) this.#chunks.delete(number);
  }

  clear(): void {
    this.#chunks.clear();
  }

  /** Chunks in memory, 8 KiB each. */
  get chunkCount(): number {
    return this.#chunks.size;
  }
}
