/**
 * Computes how outdated this node's state can be, which a stale read reports to its client.
 *
 * A *round* is a numbered set of heartbeats. Once a quorum has acknowledged it, the leader knows
 * that it still led when it sent them. For example:
 *
 *     at   0 ms  the leader sends round 7, and a quorum acknowledges it
 *     at 100 ms  its next heartbeat reports "commit index 42, confirmed 100 ms ago"
 *     at 130 ms  a follower that has applied entry 42 reports a staleness of 130 ms
 *
 * That follower has everything that was committed at 0 ms, which remains true under later leaders.
 * The bound does not include the network delay of the heartbeat.
 */
import type { LogIndex } from "../../model/types";
import type { Clock } from "../runtime/clock";

/** A leader's confirmation that no entry after `commitIndex` was committed at `atMs`. */
interface Confirmation {
  readonly atMs: number;
  readonly commitIndex: LogIndex;
}

/** Maximum number of unapplied confirmations. At the limit, a new one replaces the newest. */
const CONFIRMATIONS_MAX = 64;

export class RoundClock {
  readonly #clock: Clock;
  /** Monotonic send time of each unconfirmed round in the current term. */
  readonly #sentMs = new Map<number, number>();
  /** Send time of the last round confirmed in the current term. */
  #confirmedSentMs: number | null = null;
  /** The latest time at which the local state is known to have been up to date. */
  #freshAtMs: number | null = null;
  /** Confirmations whose commit index is not applied yet, in ascending order. */
  readonly #confirmations: Confirmation[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  onLeading(): void {
    this.#sentMs.clear();
    this.#confirmedSentMs = null;
  }

  onOpened(round: number): void {
    this.#sentMs.set(round, this.#clock.nowMs());
  }

  /**
   * Records that a quorum acknowledged `round` and all earlier rounds. The leader's own state
   * counts as fresh only once it has applied `commitIndex`.
   */
  onConfirmed(round: number, commitIndex: LogIndex, appliedIndex: LogIndex): void {
    const sentMs = this.#sentMs.get(round);
    for (const earlier of this.#sentMs.keys()) {
      if (earlier > round) break;
      this.#sentMs.delete(earlier);
    }
    if (sentMs === undefined) return;
    this.#confirmedSentMs = sentMs;
    this.#record({ atMs: sentMs, commitIndex }, appliedIndex);
  }

  /** Records the age of the leader's last confirmed round, which is null before its first one. */
  onLeaderConfirmation(ageMs: number | null, commitIndex: LogIndex, appliedIndex: LogIndex): void {
    if (ageMs === null) return;
    this.#record({ atMs: this.#clock.nowMs() - ageMs, commitIndex }, appliedIndex);
  }

  /** Returns the age of this leader's last confirmed round, or null before the first. */
  confirmedAgeMs(): number | null {
    return this.#ageOf(this.#confirmedSentMs);
  }

  /** Returns an upper bound on the staleness of the state at `appliedIndex`, or null if unknown. */
  stalenessMs(appliedIndex: LogIndex): number | null {
    this.#consumeApplied(appliedIndex);
    return this.#ageOf(this.#freshAtMs);
  }

  #record(confirmation: Confirmation, appliedIndex: LogIndex): void {
    if (this.#confirmations.length >= CONFIRMATIONS_MAX) this.#confirmations.pop();
    this.#confirmations.push(confirmation);
    this.#consumeApplied(appliedIndex);
  }

  #consumeApplied(appliedIndex: LogIndex): void {
    let oldest = this.#confirmations[0];
    while (oldest !== undefined && oldest.commitIndex <= appliedIndex) {
      this.#recordFreshness(oldest.atMs);
      this.#confirmations.shift();
      oldest = this.#confirmations[0];
    }
  }

  #recordFreshness(atMs: number): void {
    if (this.#freshAtMs === null || atMs > this.#freshAtMs) this.#freshAtMs = atMs;
  }

  /** Rounds up, because the age is an upper bound. */
  #ageOf(atMs: number | null): number | null {
    return atMs === null ? null : Math.max(0, Math.ceil(this.#clock.nowMs() - atMs));
  }
}
