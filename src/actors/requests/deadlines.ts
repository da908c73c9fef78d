/** Timeouts of requests. Leases, and keys with them, expire in `leases/lease-expiry.ts`. */
import type { Clock } from "../clock";

/** Something that must not wait for ever. */
export interface Deadline {
  readonly dueMs: number;
  readonly expire: () => void;
}

/** Deadlines are met to within this. Units: ms. */
export const DEADLINE_TICK_MS = 10;

/**
 * Many deadlines on one timer, because a request mostly ends long before its own. When the timer
 * fires it looks at all of them, which is cheap at some thousands, and once a tick at most.
 */
export class Deadlines {
  readonly #clock: Clock;
  readonly #pending = new Set<Deadline>();
  #timer: unknown = null;
  /** When the timer fires; infinite where none is set. */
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

  /** False where it has expired, or was cancelled before. */
  cancel(deadline: Deadline): boolean {
    return this.#pending.delete(deadline);
  }

  /** Nothing expires any more, not even what is added later. */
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
      // One that expired a moment ago may have cancelled it.
      if (deadline.dueMs <= nowMs && this.cancel(deadline)) deadline.expire();
    }
    this.#timerMs = Number.POSITIVE_INFINITY;
    let nextMs = this.#timerMs;
    for (const { dueMs } of this.#pending) nextMs = Math.min(nextMs, dueMs);
    if (this.#pending.size > 0) this.#arm(nextMs);
  }
}
