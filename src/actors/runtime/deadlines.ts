/** Request timeouts. The expiry of leases and keys is separate, in `retention/expiry.ts`. */
import type { Clock } from "./clock";

export interface Deadline {
  readonly dueMs: number;
  readonly expire: () => void;
}

/** Resolution of deadlines. */
export const DEADLINE_TICK_MS = 10;

/**
 * Multiplexes many deadlines onto one timer, because most requests finish long before theirs. The
 * timer fires at most once per tick and scans all deadlines, which is cheap for a few thousand.
 */
export class Deadlines {
  readonly #clock: Clock;
  readonly #pending = new Set<Deadline>();
  #timer: unknown = null;
  /** When the timer fires, or Infinity if it is not set. */
  #timerMs = Number.POSITIVE_INFINITY;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `expire` once, at `dueMs` (monotonic) or up to a tick later, unless cancelled. */
  add(dueMs: number, expire: () => void): Deadline {
    const deadline = { dueMs: Math.ceil(dueMs / DEADLINE_TICK_MS) * DEADLINE_TICK_MS, expire };
    if (!this.#isStopped) this.#pending.add(deadline);
    if (deadline.dueMs < this.#timerMs) this.#arm(deadline.dueMs);
    return deadline;
  }

  /** Returns false if the deadline has already expired or was cancelled. */
  cancel(deadline: Deadline): boolean {
    return this.#pending.delete(deadline);
  }

  /** Cancels all deadlines and ignores any that are added later. */
  stop(): void {
    this.#isStopped = true;
    this.#pending.clear();
    this.#clock.clearTimeout(this.#timer);
  }

  #arm(dueMs: number): void {
    if (this.#isStopped) return;
    this.#clock.clearTimeout(this.#timer);
    this.#timerMs = dueMs;
    const delayMs = Math.max(0, dueMs - this.#clock.nowMs());
    this.#timer = this.#clock.setTimeout(() => this.#fire(), delayMs);
  }

  #fire(): void {
    const nowMs = this.#clock.nowMs();
    for (const deadline of [...this.#pending]) {
      // An earlier callback in this loop may have cancelled this deadline.
      if (deadline.dueMs <= nowMs && this.cancel(deadline)) deadline.expire();
    }
    this.#timerMs = Number.POSITIVE_INFINITY;
    let nextMs = this.#timerMs;
    for (const { dueMs } of this.#pending) nextMs = Math.min(nextMs, dueMs);
    if (this.#pending.size > 0) this.#arm(nextMs);
  }
}
