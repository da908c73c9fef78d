/** Decides how long a batch of requests waits for more callers. */
import type { Clock } from "../clock";

/** The part of the expected callers that is enough. */
const ENOUGH = 0.8;

export interface BatchDelayOptions {
  readonly clock: Clock;
  readonly waitMsMax: number;
  /** Called when the delay is over though too few came. */
  onTimeout(): void;
}

/**
 * Delays a batch for a moment while callers are about to come back. A client that was answered a
 * moment ago mostly asks again at once. A batch that leaves in between leaves half of the clients
 * to a batch of their own, and a batch costs nearly the same whatever its size: with 64 clients
 * 100 µs of all CPU for each write, 80 µs where they travel together. Source: Iyer and Druschel,
 * "Anticipatory scheduling", SOSP 2001: "deceptive idleness".
 */
export class BatchDelay {
  readonly #options: BatchDelayOptions;
  /** How many were here at once, lately. */
  #expected = 0;
  #timer: unknown = null;
  #isTimedOut = false;

  constructor(options: BatchDelayOptions) {
    this.#options = options;
  }

  /** Whether a batch of those `present` may go; false starts a delay, or goes on with it. */
  isOver(present: number): boolean {
    if (this.#isTimedOut) this.#expected = present;
    if (present < this.#expected * ENOUGH) {
      this.#wait();
      return false;
    }
    this.#expected = Math.max(this.#expected, present);
    if (this.#isTimedOut || this.#timer !== null) this.stop();
    return true;
  }

  stop(): void {
    this.#isTimedOut = false;
    this.#options.clock.clearTimeout(this.#timer);
    this.#timer = null;
  }

  #wait(): void {
    const { clock, onTimeout, waitMsMax } = this.#options;
    this.#timer ??= clock.setTimeout(() => {
      this.#timer = null;
      this.#isTimedOut = true;
      onTimeout();
    }, waitMsMax);
  }
}
