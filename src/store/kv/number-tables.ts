/**
 * Whole numbers by number, in typed memory that grows: a garbage collector does not look into it,
 * and it takes half of what an array takes.
 */
import { assert } from "../../base/assert";
import type { LogIndex } from "../../model/types";
import type { Slot } from "./item-memory";

const LENGTH_MIN = 16;

/** Numbers below 2^32. What was never set is 0. */
export class NumberTable {
  #values = new Uint32Array(LENGTH_MIN);

  get(at: number): number {
    return this.#values[at] ?? 0;
  }

  set(at: number, value: number): void {
    if (at >= this.#values.length) this.#values = grown(this.#values, at, Uint32Array);
    this.#values[at] = value;
  }
}

/**
 * Numbers up to 2^53. What was never set is 0. A class of its own, because code that meets both
 * kinds of array takes twice as long for all that is written.
 */
export class LargeNumberTable {
  #values = new Float64Array(LENGTH_MIN);

  get(at: number): number {
    return this.#values[at] ?? 0;
  }

  set(at: number, value: number): void {
    if (at >= this.#values.length) this.#values = grown(this.#values, at, Float64Array);
    this.#values[at] = value;
  }
}

type Numbers = Uint32Array<ArrayBuffer> | Float64Array<ArrayBuffer>;

/** A copy that is at least twice as long and has a place for `at`. */
function grown<T extends Numbers>(values: T, at: number, Longer: new (length: number) => T): T {
  const longer = new Longer(Math.max(values.length * 2, at + 1));
  longer.set(values);
  return longer;
}

const CHUNK_EVENTS = 4096;

/**
 * The versions of all keys, by their slots, in the order in which they were made. An event keeps
 * its position, and what was written never changes: so a range of positions from `range` can be
 * read although the queue has gone on.
 */
export class EventQueue {
  #chunks: Uint32Array[] = [];
  /** Position of the first event of the first chunk. */
  #base = 0;
  /** Position of the oldest event. */
  first = 0;
  /** Position of the next event. */
  end = 0;

  get length(): number {
    return this.end - this.first;
  }

  push(slot: Slot): void {
    const place = (this.end - this.#base) % CHUNK_EVENTS;
    if (place === 0) this.#chunks.push(new Uint32Array(CHUNK_EVENTS));
    const chunk = this.#chunks.at(-1);
    if (chunk !== undefined) chunk[place] = slot;
    this.end++;
  }

  /** The event at a position from `first` up to, excluding, `end`. */
  at(position: number): Slot {
    return eventAt(this.#chunks, position - this.#base);
  }

  /** Removes the oldest event. */
  shift(): void {
    this.first++;
    if (this.first - this.#base < CHUNK_EVENTS) return;
    this.#chunks.shift();
    this.#base += CHUNK_EVENTS;
  }

  /** The events that are there now, also after later changes. */
  range(): Iterable<Slot> {
    return eventsIn([...this.#chunks], this.first - this.#base, this.end - this.#base);
  }
}

function* eventsIn(chunks: readonly Uint32Array[], start: number, end: number) {
  for (let place = start; place < end; place++) yield eventAt(chunks, place);
}

const eventAt = (chunks: readonly Uint32Array[], place: number): Slot =>
  chunks[Math.floor(place / CHUNK_EVENTS)]?.[place % CHUNK_EVENTS] ?? 0;

/** So few that a small log, of which tests and simulations open thousands, costs 8 KiB. */
const CHUNK_ENTRIES = 1024;
/** Offsets are below it, so that segment and offset share one exact number. */
const OFFSET_LIMIT = 2 ** 32;

export interface Position {
  /** Sequence of the segment. */
  readonly segment: number;
  /** Bytes from the start of the segment. */
  readonly offset: number;
}

const chunkOf = (index: LogIndex): number => Math.floor((index - 1) / CHUNK_ENTRIES);

/**
 * Where on disk each entry's record begins: one number an entry, in fixed chunks, so that a million
 * entries cost 8 MB, no chunk is ever copied to grow, and those of a log's cut part are freed.
 */
export class Positions {
  /** By number: a log that was cut begins anywhere. */
  readonly #chunks = new Map<number, Float64Array>();

  set(index: LogIndex, segment: number, offset: number): void {
    assert(offset < OFFSET_LIMIT, "an offset within a segment is below 4 GiB");
    const number = chunkOf(index);
    let chunk = this.#chunks.get(number);
    if (!chunk) {
      chunk = new Float64Array(CHUNK_ENTRIES);
      this.#chunks.set(number, chunk);
    }
    chunk[(index - 1) % CHUNK_ENTRIES] = segment * OFFSET_LIMIT + offset;
  }

  get(index: LogIndex): Position {
    const packed = this.#chunks.get(chunkOf(index))?.[(index - 1) % CHUNK_ENTRIES];
    assert(packed !== undefined && packed > 0, "an entry of the log has a position");
    return { segment: Math.floor(packed / OFFSET_LIMIT), offset: packed % OFFSET_LIMIT };
  }

  /** Lets the memory go of the entries up to `index`, in whole chunks. */
  cut(index: LogIndex): void {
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
