import type { LogIndex } from "../../model/types";
import type { Clock } from "../runtime/clock";

/** A leader's confirmation that no entry after `commitIndex` was committed at `atMs`. */
interface Confirmation {
  readonly atMs: number;
  readonly commitIndex: LogIndex;
}

/** Maximum number of unapplied confirmations. At the limit, a new one replaces the newest. */
const CONFIRMATIONS_MAX = 64;

/**
 * Bounds the staleness of the local state. The leader records when it sent the last round that a
 * quorum acknowledged, and sends that round's age to its followers. A node that has applied the
 * matching commit index was up to date at that time, which remains true under later leaders. The
 * bound does not include network delay.
 */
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
    for (
      let confirmation = this.#confirmations[0];
      confirmation;
      confirmation = this.#confirmations[0]
    ) {
      if (confirmation.commitIndex > appliedIndex) return;
      this.#recordFreshness(confirmation.atMs);
      this.#confirmations.shift();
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
