/**
 * Whole numbers by number, in typed memory that grows: a garbage collector does not look into it,
 * and it takes half of what an array takes.
 */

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
