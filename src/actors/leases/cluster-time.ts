import type { Clock } from "../clock";

/**
 * Dates the entries of a leader, and so ends leases. This time passes only while a node leads, and
 * as a monotonic clock counts it. So neither a wall clock that is set, nor a process that stood
 * still, nor an outage makes a lease or an idempotency key older than the time in which it could be
 * used.
 */
export class ClusterTime {
  readonly #clock: Clock;
  readonly #stepMsMax: number;
  #timeMs = 0;
  #countedMs = 0;

  /** `stepMsMax`: the most that counts between two calls of `advance`. Units: ms. */
  constructor(clock: Clock, stepMsMax: number) {
    this.#clock = clock;
    this.#stepMsMax = stepMsMax;
  }

  /** As far as this node knows. */
  get timeMs(): number {
    return Math.floor(this.#timeMs);
  }

  /**
   * The leader's time. A follower neither counts on nor keeps the greatest that it was told: a
   * clock that is fast, or a leader that was cut off, would move everybody's time ahead.
   */
  onTold(timeMs: number): void {
    this.#timeMs = timeMs;
  }

  /**
   * This node leads from now on, and goes on from what it was told by the leader before, or from
   * the time of its last entry, `lastMs`: 0 for an empty log.
   */
  begin(lastMs: number): void {
    this.#timeMs = Math.max(this.#timeMs, lastMs) || Math.max(0, this.#clock.wallMs());
    this.#countedMs = this.#clock.nowMs();
  }

  /**
   * The time now, in whole ms. To be called at every heartbeat, because a longer pause between two
   * calls is taken for a process that stood still.
   */
  advance(): number {
    const nowMs = this.#clock.nowMs();
    this.#timeMs += Math.min(nowMs - this.#countedMs, this.#stepMsMax);
    this.#countedMs = nowMs;
    return Math.floor(this.#timeMs);
  }
}
