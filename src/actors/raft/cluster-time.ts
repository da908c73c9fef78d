import type { AppendEntries } from "../../model/messages";
import type { Term } from "../../model/types";
import type { Clock } from "../runtime/clock";

/** The last entry of a log. An empty log has the time 0. */
export interface LogEnd {
  readonly term: Term | null;
  readonly timeMs: number;
}

/**
 * The cluster's clock, which timestamps log entries and determines when leases expire. It advances
 * only while a leader makes progress, at the rate of that node's monotonic clock. Wall clock
 * changes, process pauses and outages therefore do not expire leases or idempotency keys early.
 */
export class ClusterTime {
  readonly #clock: Clock;
  readonly stepMsMax: number;
  #steadySinceMs = 0;
  #timeMs = 0;
  /** The term of the leader that counted `#timeMs`. */
  #term: Term | null = null;
  #advancedAtMs = 0;
  #arrivedMs = 0;
  #isPaused = false;

  /** `stepMsMax` caps how far one call of `advance` moves the clock. */
  constructor(clock: Clock, stepMsMax: number) {
    this.#clock = clock;
    this.stepMsMax = stepMsMax;
  }

  /** The latest cluster time known to this node. */
  get timeMs(): number {
    return Math.floor(this.#timeMs);
  }

  /** Like `timeMs`, but includes a message that is still being processed. Only for display. */
  get estimateMs(): number {
    return Math.max(this.timeMs, this.#arrivedMs);
  }

  /** From this time on, the current leader's clock is known to have run without a pause. */
  get steadySinceMs(): number {
    return this.#steadySinceMs;
  }

  /** An `AppendEntries` has arrived. It is not yet known whether it is from the leader. */
  onArrived({ stalledMs = 0, steadySinceMs, term, timeMs }: AppendEntries): void {
    this.#arrivedMs = timeMs;
    if (term < (this.#term ?? 0)) return;
    // A leader reports its last pause when a node connects. A later one shows in its messages.
    const stepMs = timeMs - this.#timeMs;
    if (steadySinceMs !== undefined) this.#steadySinceMs = steadySinceMs;
    else if (term !== this.#term) this.#steadySinceMs = 0;
    else if (stepMs >= this.stepMsMax) this.#steadySinceMs = timeMs;
    else if (stepMs === 0 && stalledMs > 0) this.#steadySinceMs = timeMs + 1;
  }

  /**
   * Adopts the leader's time. A follower neither advances it nor keeps the maximum, because one
   * fast clock or partitioned leader would then move the whole cluster's time forward.
   */
  onLeaderTime(timeMs: number, term: Term): void {
    this.#term = term;
    this.#timeMs = timeMs;
  }

  /**
   * Starts the clock on the leader of `term`. It resumes from the last entry's timestamp, or from
   * the later time of the leader that wrote that entry. Any other leader may have counted from an
   * entry that this log lacks. A new cluster starts at the wall clock time.
   */
  begin(term: Term, last: LogEnd): void {
    const knownMs = this.#term === last.term ? this.#timeMs : 0;
    this.#term = term;
    this.#arrivedMs = this.#steadySinceMs = 0;
    this.#timeMs = Math.max(knownMs, last.timeMs) || Math.max(0, this.#clock.wallMs());
    this.#advancedAtMs = this.#clock.nowMs();
  }

  /** Adds time that the monotonic clock has missed. Only the test kit knows of such time. */
  skip(ms: number): void {
    this.#timeMs += ms;
  }

  /** A pause can only delay an expiry, so it is safe at any time. */
  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
  }

  /**
   * Advances the clock and returns it in whole milliseconds. Call this on every heartbeat, because
   * a longer gap between calls is treated as a process pause.
   */
  advance(): number {
    const nowMs = this.#clock.nowMs();
    const stepMs = nowMs - this.#advancedAtMs;
    if (this.#isPaused) this.#steadySinceMs = this.timeMs + 1;
    else this.#timeMs += Math.min(stepMs, this.stepMsMax);
    if (!this.#isPaused && stepMs > this.stepMsMax) this.#steadySinceMs = this.timeMs;
    this.#advancedAtMs = nowMs;
    return Math.floor(this.#timeMs);
  }
}
