/**
 * Decides when to send a batch of writes or reads. The cost of a batch barely depends on its size,
 * so it is delayed by up to `batchDelayMsMax` while more requests are likely to join it.
 *
 * For example, ten clients each send their next write as soon as they have a response:
 *
 *     the previous batch is in flight       wait
 *     it has committed; 3 clients are back  wait, because 10 were active a moment ago
 *     8 clients are back                    send
 *
 * Sending the first three at once would split the clients into two groups for good (Iyer and
 * Druschel, "Anticipatory scheduling", SOSP 2001).
 *
 * Clients that send at independent times do not come back like this, and two rules protect their
 * latency. Nothing is delayed with fewer than four callers. And after several *unused* waits, in
 * which no caller arrived, the next waits are skipped.
 */
import type { Clock } from "../runtime/clock";

/** With fewer concurrent callers, a delay adds more latency than it saves work. */
const CALLERS_MIN = 4;
/** The share of the expected callers that completes a batch. */
const CALLERS_SHARE = 0.8;
/** Unused waits that are tolerated, because an overloaded machine delays returning callers too. */
const UNUSED_WAITS_TOLERATED = 3;
/** Each further one doubles the number of waits that are skipped, up to 256. */
const UNUSED_WAITS_MAX = UNUSED_WAITS_TOLERATED + 8;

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
  /** The number of callers when the current wait for more began; null if there is no such wait. */
  #callersBeforeWait: number | null = null;
  /** Counts waits during which no caller arrived. Any other wait halves it. */
  #unusedWaits = 0;
  #waitsToSkip = 0;
  #timer: unknown = null;
  #isTimedOut = false;

  constructor(options: BatcherOptions) {
    this.#options = options;
  }

  /**
   * Whether to send the batch now. If not, the delay starts, unless it is already running.
   * `callers` is the number of requests that are waiting or in flight.
   */
  isDue(callers: number, isPreviousInFlight: boolean): boolean {
    const mayWait = !this.#isTimedOut && Math.max(callers, this.#expectedCallers) >= CALLERS_MIN;
    if (mayWait && (isPreviousInFlight || this.#tryWaitForCallers(callers))) {
      this.#timer ??= this.#startTimer();
      return false;
    }
    if (this.#callersBeforeWait !== null) this.#countWait(callers > this.#callersBeforeWait);
    this.#expectedCallers = this.#isTimedOut ? callers : Math.max(this.#expectedCallers, callers);
    this.reset();
    return true;
  }

  /** Cancels the delay. After a batch completes, this gives its callers a full delay to return. */
  reset(): void {
    this.#isTimedOut = false;
    this.#callersBeforeWait = null;
    if (this.#timer === null) return;
    this.#options.clock.clearTimeout(this.#timer);
    this.#timer = null;
  }

  /** Starts or continues a wait. Returns false if enough callers are back, or it is skipped. */
  #tryWaitForCallers(callers: number): boolean {
    if (callers >= this.#expectedCallers * CALLERS_SHARE) return false;
    if (this.#waitsToSkip > 0) this.#waitsToSkip -= 1;
    else this.#callersBeforeWait ??= callers;
    return this.#callersBeforeWait !== null;
  }

  #countWait(wasUsed: boolean): void {
    if (wasUsed) {
      this.#unusedWaits >>= 1;
      return;
    }
    this.#unusedWaits = Math.min(this.#unusedWaits + 1, UNUSED_WAITS_MAX);
    const excess = this.#unusedWaits - UNUSED_WAITS_TOLERATED;
    if (excess > 0) this.#waitsToSkip = 2 ** excess;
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
