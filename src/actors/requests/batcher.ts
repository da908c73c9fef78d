/**
 * Decides when a batch of writes or reads leaves. A batch costs nearly the same whatever its size,
 * so it is held back, for `batchDelayMsMax` at most, while more requests are likely to join it:
 *
 * - while the previous batch is in flight, and
 * - while most of a large group of callers has not returned yet. Busy clients send their next
 *   request as soon as they have a response, and leaving without them splits the group for good
 *   (Iyer and Druschel, "Anticipatory scheduling", SOSP 2001).
 */
import type { Clock } from "../clock";

/** The share of the expected callers that completes a batch. */
const CALLERS_SHARE = 0.8;
/** Smaller groups mostly form by chance and do not return together, so no batch waits for them. */
export const GROUP_CALLERS_MIN = 8;

export interface BatcherOptions {
  readonly clock: Clock;
  readonly delayMsMax: number;
  /** Called when the delay has run out. The next call of `isDue` returns true. */
  onTimeout(): void;
}

export class Batcher {
  readonly #options: BatcherOptions;
  /** The largest number of concurrent callers since the last timeout. */
  #expectedCallers = 0;
  #timer: unknown = null;
  #isTimedOut = false;

  constructor(options: BatcherOptions) {
    this.#options = options;
  }

  /** Whether the batch leaves now. If not, the delay starts, unless it is already running. */
  isDue(callers: number, isPreviousInFlight: boolean): boolean {
    const expected = this.#expectedCallers;
    const awaitsCallers = expected >= GROUP_CALLERS_MIN && callers < expected * CALLERS_SHARE;
    if (!this.#isTimedOut && (isPreviousInFlight || awaitsCallers)) {
      this.#timer ??= this.#startTimer();
      return false;
    }
    this.#expectedCallers = this.#isTimedOut ? callers : Math.max(expected, callers);
    this.reset();
    return true;
  }

  /** Cancels the delay. After a batch completes, this gives its callers a full delay to return. */
  reset(): void {
    this.#isTimedOut = false;
    if (this.#timer === null) return;
    this.#options.clock.clearTimeout(this.#timer);
    this.#timer = null;
  }

  #startTimer(): unknown {
    const { clock, delayMsMax, onTimeout } = this.#options;
    return clock.setTimeout(() => {
      this.#timer = null;
      this.#isTimedOut = true;
      onTimeout();
    }, delayMsMax);
  }
}
