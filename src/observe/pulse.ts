/**
 * Samples the node periodically to detect what a single sample cannot show: stalled progress,
 * process pauses and wall clock jumps.
 */
import type { Clock } from "../actors/clock";
import type { Situation } from "../actors/status/situation";
import type { NodeId } from "../model/types";

/** Interval between samples. */
export const PULSE_MS = 500;
/** A sample that is this late means that the process was paused or starved of CPU. */
export const STALL_MS_MIN = 1_000;
/** A drift of this size from the monotonic clock means that the wall clock was changed. */
export const WALL_JUMP_MS_MIN = 1_000;

/** A process pause or a wall clock jump. */
export interface ClockTrouble {
  readonly kind: "paused" | "jumped";
  /** Length of the pause or size of the jump. Negative for a backward jump. */
  readonly byMs: number;
  /** Monotonic time of detection. */
  readonly atMs: number;
}

interface LastAdvance {
  readonly value: number;
  readonly sinceMs: number;
}

/** An index that should advance while entries are pending. */
export type Progress = "durable" | "commit" | `match/${number}`;

export interface PulseOptions {
  readonly clock: Clock;
  look(): Situation;
}

export class Pulse {
  readonly #options: PulseOptions;
  readonly #lastAdvances = new Map<Progress, LastAdvance>();
  #timer: unknown = null;
  #last: { readonly nowMs: number; readonly wallMs: number } | null = null;
  #anomaly: ClockTrouble | null = null;

  constructor(options: PulseOptions) {
    this.#options = options;
  }

  get clockAnomaly(): ClockTrouble | null {
    return this.#anomaly;
  }

  start(): void {
    this.sample();
    this.#timer = this.#options.clock.setTimeout(() => this.start(), PULSE_MS);
  }

  stop(): void {
    this.#options.clock.clearTimeout(this.#timer);
  }

  /** Returns how long the index has been stalled, according to the samples so far. */
  stalledForMs(index: Progress, nowMs: number): number {
    const advance = this.#lastAdvances.get(index);
    return advance === undefined ? 0 : nowMs - advance.sinceMs;
  }

  sample(): void {
    const diagnostics = this.#options.look();
    this.#checkClocks(diagnostics);
    const { context, disk, nowMs } = diagnostics;
    this.#trackIndex("durable", disk.durableIndex, {
      nowMs,
      isPending: disk.durableIndex < disk.lastIndex,
    });
    const { commitIndex, leadership, log } = context;
    const isCommitPending = leadership !== null && commitIndex < log.lastIndex;
    this.#trackIndex("commit", commitIndex, { nowMs, isPending: isCommitPending });
    for (const { id } of diagnostics.peers) this.#trackMatchIndex(id, diagnostics);
  }

  #trackMatchIndex(peer: NodeId, { context, nowMs }: Situation): void {
    const match = context.leadership?.matchIndex.get(peer) ?? 0;
    const isPending = context.leadership !== null && match < context.log.lastIndex;
    this.#trackIndex(`match/${peer}`, match, { nowMs, isPending });
  }

  /** An index counts as stalled only while entries are pending. */
  #trackIndex(index: Progress, value: number, now: { nowMs: number; isPending: boolean }): void {
    const advance = this.#lastAdvances.get(index);
    if (!now.isPending) this.#lastAdvances.delete(index);
    else if (advance?.value !== value) this.#lastAdvances.set(index, { value, sinceMs: now.nowMs });
  }

  #checkClocks({ nowMs, wallMs }: Situation): void {
    const last = this.#last;
    this.#last = { nowMs, wallMs };
    if (last === null) return;
    const passedMs = nowMs - last.nowMs;
    const lateMs = passedMs - PULSE_MS;
    const jumpMs = wallMs - last.wallMs - passedMs;
    if (lateMs >= STALL_MS_MIN) this.#anomaly = { kind: "paused", byMs: lateMs, atMs: nowMs };
    else if (Math.abs(jumpMs) >= WALL_JUMP_MS_MIN) {
      this.#anomaly = { kind: "jumped", byMs: jumpMs, atMs: nowMs };
    }
  }
}
