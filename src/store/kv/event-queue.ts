import type { Slot } from "./item-memory";

const CHUNK_EVENTS = 4096;

/**
 * The slots of all retained versions, in the order of their creation. Positions are stable and
 * written chunks are immutable, so the result of `range` stays valid while the queue changes.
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
    const offset = (this.end - this.#base) % CHUNK_EVENTS;
    if (offset === 0) this.#chunks.push(new Uint32Array(CHUNK_EVENTS));
    const chunk = this.#chunks.at(-1);
    if (chunk !== undefined) chunk[offset] = slot;
    this.end++;
  }

  /** Returns the event at `position`, which must be in [first, end). */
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

  /** Returns a view of the events from position `from` on that later changes do not affect. */
  range(from = this.first): Iterable<Slot> {
    const [chunks, start, end] = [[...this.#chunks], from - this.#base, this.end - this.#base];
    return { [Symbol.iterator]: () => eventsIn(chunks, start, end) };
  }
}

function* eventsIn(chunks: readonly Uint32Array[], start: number, end: number) {
  for (let offset = start; offset < end; offset++) yield eventAt(chunks, offset);
}

const eventAt = (chunks: readonly Uint32Array[], offset: number): Slot =>
  chunks[Math.floor(offset / CHUNK_EVENTS)]?.[offset % CHUNK_EVENTS] ?? 0;
