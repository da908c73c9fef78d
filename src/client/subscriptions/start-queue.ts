/**
 * Limits how many watches or lock waits start at a time. Thousands that started together would
 * delay each other beyond their timeouts, and renewals would queue behind them.
 */

import type { Timers } from "../http/runtime";
import { onAbort } from "../http/signals";

/** A start that fails after this long indicates an outage, not a bad request. */
const OUTAGE_MS_MIN = 1_000;

export class StartQueue {
  private running = 0;
  /** Starts the waiting ones, in order of arrival. */
  private readonly waiting = new Set<() => void>();

  constructor(
    private readonly timers: Timers,
    private readonly runningMax: number,
  ) {}

  /** Runs `start` when it is its turn, or at once when `signal` aborts. */
  async run<Result>(start: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    if (this.running < this.runningMax || signal?.aborted) this.running++;
    else await this.turn(signal);
    const startedAtMs = this.timers.nowMs();
    try {
      return await start();
    } catch (error) {
      // In an outage, each group would otherwise wait for the timeout of the one before it.
      if (this.timers.nowMs() - startedAtMs >= OUTAGE_MS_MIN) {
        for (const begin of this.waiting) begin();
      }
      throw error;
    } finally {
      this.running--;
      const [next] = this.waiting;
      if (this.running < this.runningMax) next?.();
    }
  }

  private turn(signal: AbortSignal | undefined): Promise<void> {
    const { timers } = this;
    return new Promise((resolve) => {
      const begin = () => {
        this.waiting.delete(begin);
        stopListening();
        this.running++;
        resolve();
      };
      this.waiting.add(begin);
      const stopListening = onAbort(timers, signal, begin);
    });
  }
}
