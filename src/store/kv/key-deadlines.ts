/**
 * The keys that have a TTL, ordered by deadline. This is a binary min-heap in typed arrays, which
 * takes 16 bytes for each such key and gives the garbage collector nothing to scan.
 *
 * The deadlines themselves are part of the keys' versions. This index is derived from them and is
 * not replicated state: its order differs between nodes, so no entry may depend on it.
 */
import type { KeyId } from "./key-index";

const CAPACITY_MIN = 16;
const PAGE_BITS = 10;
const PAGE_KEYS = 2 ** PAGE_BITS;
/** The last element of a page counts the keys in it. */
const COUNT_AT = PAGE_KEYS;
/** The heap starts at position 1, so the children of `n` are `2n` and `2n + 1`. */
const ROOT = 1;
const NOT_LISTED = 0;

export class KeyDeadlines {
  #size = 0;
  /** By position in the heap. */
  #deadlinesMs = new Float64Array(CAPACITY_MIN);
  #ids = new Int32Array(CAPACITY_MIN);
  /** Positions by key ID. A page exists only while one of its keys has a TTL. */
  readonly #pages: (Int32Array | null)[] = [];

  /** The number of keys with a TTL. */
  get size(): number {
    return this.#size;
  }

  /** The earliest deadline, or infinity if no key has one. */
  get earliestMs(): number {
    return this.#deadlineAt(ROOT);
  }

  /** Adds a key, or changes its deadline. */
  set(id: KeyId, deadlineMs: number): void {
    const position = this.#positionOf(id);
    if (position !== NOT_LISTED) {
      this.#settle(position, id, deadlineMs);
      return;
    }
    if (this.#size + 1 === this.#ids.length) this.#resize(2 * this.#ids.length);
    this.#countInPage(id, 1);
    this.#settle(++this.#size, id, deadlineMs);
  }

  /** Removes a key, if it is listed. */
  delete(id: KeyId): void {
    const position = this.#positionOf(id);
    if (position === NOT_LISTED) return;
    const lastId = this.#idAt(this.#size);
    const lastDeadlineMs = this.#deadlineAt(this.#size);
    this.#size--;
    if (lastId !== id) this.#settle(position, lastId, lastDeadlineMs);
    this.#setPosition(id, NOT_LISTED);
    this.#countInPage(id, -1);
    const capacity = this.#ids.length;
    if (capacity > CAPACITY_MIN && this.#size < capacity / 4) this.#resize(capacity / 2);
  }

  /**
   * Yields the keys whose deadline is at most `nowMs`, beginning with the earliest and otherwise in
   * no exact order. The index must not change meanwhile.
   */
  *due(nowMs: number): Generator<KeyId, void> {
    const positions = [ROOT];
    for (const position of positions) {
      if (position > this.#size || this.#deadlineAt(position) > nowMs) continue;
      yield this.#idAt(position);
      positions.push(2 * position, 2 * position + 1);
    }
  }

  /** Stores a key at the vacant position `start`, or above or below it if the order requires. */
  #settle(start: number, id: KeyId, deadlineMs: number): void {
    let vacant = start;
    while (vacant > ROOT && this.#deadlineAt(vacant >> 1) > deadlineMs) {
      vacant = this.#move(vacant >> 1, vacant);
    }
    for (;;) {
      const left = 2 * vacant;
      const child = this.#deadlineAt(left + 1) < this.#deadlineAt(left) ? left + 1 : left;
      if (this.#deadlineAt(child) >= deadlineMs) break;
      vacant = this.#move(child, vacant);
    }
    this.#store(vacant, id, deadlineMs);
  }

  /** Returns `from`, which is now vacant. */
  #move(from: number, to: number): number {
    this.#store(to, this.#idAt(from), this.#deadlineAt(from));
    return from;
  }

  #store(position: number, id: KeyId, deadlineMs: number): void {
    this.#ids[position] = id;
    this.#deadlinesMs[position] = deadlineMs;
    this.#setPosition(id, position);
  }

  #idAt(position: number): KeyId {
    return this.#ids[position] ?? 0;
  }

  #deadlineAt(position: number): number {
    return position > this.#size ? Infinity : (this.#deadlinesMs[position] ?? Infinity);
  }

  #positionOf(id: KeyId): number {
    return this.#pages[id >>> PAGE_BITS]?.[id % PAGE_KEYS] ?? NOT_LISTED;
  }

  #setPosition(id: KeyId, position: number): void {
    const page = this.#pages[id >>> PAGE_BITS];
    if (page) page[id % PAGE_KEYS] = position;
  }

  /** Creates a page for its first key, and frees it with its last. */
  #countInPage(id: KeyId, change: 1 | -1): void {
    const number = id >>> PAGE_BITS;
    const page = this.#pages[number] ?? new Int32Array(PAGE_KEYS + 1);
    const count = (page[COUNT_AT] ?? 0) + change;
    page[COUNT_AT] = count;
    this.#pages[number] = count === 0 ? null : page;
  }

  #resize(capacity: number): void {
    const deadlinesMs = new Float64Array(capacity);
    const ids = new Int32Array(capacity);
    deadlinesMs.set(this.#deadlinesMs.subarray(0, this.#size + 1));
    ids.set(this.#ids.subarray(0, this.#size + 1));
    this.#deadlinesMs = deadlinesMs;
    this.#ids = ids;
  }
}
