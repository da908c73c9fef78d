/**
 * Seeded random numbers. Each user forks its own stream by label, so removing one event does not
 * shift the numbers of others. The generator is the state machines' sfc32, but mutable, because a
 * simulation draws millions of numbers.
 */
import { seedRandom } from "../../machines/random";

export class Seeded {
  #a: number;
  #b: number;
  #c: number;
  #counter: number;

  constructor(private readonly seed: string) {
    [this.#a, this.#b, this.#c, this.#counter] = seedRandom(seed);
  }

  /** Returns an independent stream for `label`. */
  fork(label: string): Seeded {
    return new Seeded(`${this.seed}/${label}`);
  }

  /** Returns an integer in [0, 2^32). */
  word(): number {
    const sum = (this.#a + this.#b + this.#counter) >>> 0;
    this.#a = (this.#b ^ (this.#b >>> 9)) >>> 0;
    this.#b = (this.#c + (this.#c << 3)) >>> 0;
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) >>> 0;
    this.#counter = (this.#counter + 1) >>> 0;
    return sum;
  }

  /** Returns a number in [0, 1). It is bound, so it can be passed as a function. */
  readonly next = (): number => this.word() / 4294967296;

  chance(probability: number): boolean {
    return this.next() < probability;
  }

  /** Returns an integer in [least, most]. */
  whole(least: number, most: number): number {
    return least + Math.floor(this.next() * (most - least + 1));
  }

  /** A number in [least, most). */
  between(least: number, most: number): number {
    return least + this.next() * (most - least);
  }

  /**
   * Samples an exponential distribution. It uses comparisons instead of a logarithm, whose last bit
   * differs between platforms (von Neumann 1951, "Various techniques used in connection with random
   * digits").
   */
  exponential(mean: number): number {
    for (let whole = 0; ; whole++) {
      const first = this.next();
      let last = first;
      let length = 1;
      for (let draw = this.next(); draw < last; draw = this.next()) {
        last = draw;
        length++;
      }
      if (length % 2 === 1) return mean * (whole + first);
    }
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.whole(0, items.length - 1)];
    if (item === undefined) throw new RangeError("nothing to pick from");
    return item;
  }

  shuffled<T>(items: readonly T[]): T[] {
    const shuffled = [...items];
    for (let last = shuffled.length - 1; last > 0; last--) {
      const other = this.whole(0, last);
      const [a, b] = [shuffled[last], shuffled[other]];
      if (a === undefined || b === undefined) continue;
      shuffled[last] = b;
      shuffled[other] = a;
    }
    return shuffled;
  }
}
