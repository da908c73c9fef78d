/**
 * Growable integer arrays. Typed arrays take half the memory of plain ones, and the garbage
 * collector does not scan them.
 */

const LENGTH_MIN = 16;

/** Stores integers below 2^32. Unset elements are 0. */
export class NumberTable {
  #values = new Uint32Array(LENGTH_MIN);

  get(at: number): number {
    return this.#values[at] ?? 0;
  }

  set(at: number, value: number): void {
    if (at >= this.#values.length) this.#values = grow(this.#values, at, Uint32Array);
    this.#values[at] = value;
  }
}

/**
 * Stores integers up to 2^53. Unset elements are 0. It is a separate class because code that
 * handles both array types is polymorphic and takes twice as long.
 */
export class LargeNumberTable {
  #values = new Float64Array(LENGTH_MIN);

  get(at: number): number {
    return this.#values[at] ?? 0;
  }

  set(at: number, value: number): void {
    if (at >= this.#values.length) this.#values = grow(this.#values, at, Float64Array);
    this.#values[at] = value;
  }
}

type Numbers = Uint32Array<ArrayBuffer> | Float64Array<ArrayBuffer>;

/** Returns a copy that is at least twice as long and includes index `at`. */
function grow<T extends Numbers>(values: T, at: number, ArrayType: new (length: number) => T): T {
  const longer = new ArrayType(Math.max(values.length * 2, at + 1));
  longer.set(values);
  return longer;
}
