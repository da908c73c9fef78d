/**
 * Decides when a batch of writes or reads leaves. A batch costs nearly the same whatever its size,
 * so it is held back, for `batchDelayMsMax` at most, while more requests are likely to join it:
 *
 * - while the previous batch is in flight, and
 * - while the callers of recent batches have not returned yet. Busy clients send their next
 *   request as soon as they have a response, and leaving without them splits the group for good
 *   (Iyer and Druschel, "Anticipatory scheduling", SOSP 2001).
 *
 * Callers that arrive independently do not return, so waits for callers back off when they fail.
 */
import type { Clock } from "../clock";

/** The share of the expected callers that completes a batch. */
const CALLERS_SHARE = 0.8;
/** How many waits for callers are skipped at most after one has failed. */
const BACKOFF_MAX = 255;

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
  /** How many waits to skip after the next failure. Failures raise it, and successes lower it. */
  #backoff = 0;
  #waitsToSkip = 0;
  #isAwaitingCallers = false;
  #timer: unknown = null;
  #isTimedOut = false;

  constructor(options: BatcherOptions) {
    this.#options = options;
  }

  /** Whether the batch leaves now. If not, the delay starts, unless it is already running. */
  isDue(callers: number, isPreviousInFlight: boolean): boolean {
    if (!this.#isTimedOut && (isPreviousInFlight || this.#awaitsCallers(callers))) {
      this.#timer ??= this.#startTimer();
      return false;
    }
    if (this.#isAwaitingCallers) this.#adjustBackoff();
    this.#expectedCallers = this.#isTimedOut ? callers : Math.max(this.#expectedCallers, callers);
    this.reset();
    return true;
  }

  /** Cancels the delay. After a batch completes, this gives its callers a full delay to return. */
  reset(): void {
    this.#isTimedOut = false;
    this.#isAwaitingCallers = false;
    if (this.#timer === null) return;
    this.#options.clock.clearTimeout(this.#timer);
    this.#timer = null;
  }

  #awaitsCallers(callers: number): boolean {
    if (callers >= this.#expectedCallers * CALLERS_SHARE) return false;
    if (this.#waitsToSkip > 0) this.#waitsToSkip -= 1;
    else this.#isAwaitingCallers = true;
    return this.#isAwaitingCallers;
  }

  #adjustBackoff(): void {
    if (this.#isTimedOut) {
      this.#waitsToSkip = this.#backoff;
      this.#backoff = Math.min(4 * this.#backoff + 3, BACKOFF_MAX);
    } else this.#backoff >>= 1;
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
