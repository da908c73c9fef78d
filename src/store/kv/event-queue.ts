/** The order of the changes in the history. */
import type { Slot } from "./item-memory";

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
