/**
 * Samples the node periodically to detect what a single sample cannot show: stalled progress,
 * process pauses and wall clock jumps.
 */

import type { Clock } from "../actors/runtime/clock";
import type { Diagnostics } from "../actors/status/diagnostics";
import { Histogram } from "../base/histogram";
import { describeCause } from "../model/causes";
import { STALL_SAMPLE_MS } from "../model/conditions";
import type { NodeId } from "../model/types";

/** A sample that is this late means that the process was paused or starved of CPU. */
export const STALL_MS_MIN = 1_000;
/** A drift of this size from the monotonic clock means that the wall clock was changed. */
export const WALL_JUMP_MS_MIN = 1_000;

/** A process pause or a wall clock jump. */
export interface ClockAnomaly {
  readonly kind: "paused" | "jumped";
  /** Length of the pause or size of the jump. Negative for a backward jump. */
  readonly amountMs: number;
  /** Monotonic time of detection. */
  readonly atMs: number;
}

export const describeJump = (ms: number): string => describeCause({ kind: "clock_set", ms });

interface LastAdvance {
  readonly value: number;
  readonly sinceMs: number;
}

/** An index that should advance while entries are pending. */
export type TrackedIndex = "durable" | "commit" | `match/${number}`;

export interface StallDetectorOptions {
  readonly clock: Clock;
  diagnostics(): Diagnostics;
  /** Called after each sample, with the anomaly that it has found, if any. */
  onSample?(diagnostics: Diagnostics, anomaly: ClockAnomaly | null): void;
}

export class StallDetector {
  /** How late each sample was, which is how long the event loop kept a due timer waiting. */
  readonly loopDelays = new Histogram();
  readonly #options: StallDetectorOptions;
  readonly #lastAdvances = new Map<TrackedIndex, LastAdvance>();
  #timer: unknown = null;
  #last: { readonly nowMs: number; readonly wallMs: number } | null = null;
  #anomaly: ClockAnomaly | null = null;

  constructor(options: StallDetectorOptions) {
    this.#options = options;
  }

  get clockAnomaly(): ClockAnomaly | null {
    return this.#anomaly;
  }

  start(): void {
    this.sample();
    this.#timer = this.#options.clock.setTimeout(() => this.start(), STALL_SAMPLE_MS);
  }

  stop(): void {
    this.#options.clock.clearTimeout(this.#timer);
  }

  /** Returns how long the index has been stalled, according to the samples so far. */
  stalledForMs(index: TrackedIndex, nowMs: number): number {
    const advance = this.#lastAdvances.get(index);
    return advance === undefined ? 0 : nowMs - advance.sinceMs;
  }

  sample(): void {
    const diagnostics = this.#options.diagnostics();
    const anomaly = this.#checkClocks(diagnostics);
    this.#anomaly = anomaly ?? this.#anomaly;
    const { context, disk, nowMs } = diagnostics;
    this.#trackIndex("durable", disk.durableIndex, {
      nowMs,
      // A write that waits for space does not show that the disk is slow.
      isPending: disk.durableIndex < disk.lastIndex && !disk.isFull,
    });
    const { commitIndex, leadership, log } = context;
    const isCommitPending = leadership !== null && commitIndex < log.lastIndex;
    this.#trackIndex("commit", commitIndex, { nowMs, isPending: isCommitPending });
    for (const { id } of diagnostics.peers) this.#trackMatchIndex(id, diagnostics);
    this.#options.onSample?.(diagnostics, anomaly);
  }

  #trackMatchIndex(peer: NodeId, { context, nowMs }: Diagnostics): void {
    const match = context.leadership?.matchIndex.get(peer) ?? 0;
    const isPending = context.leadership !== null && match < context.log.lastIndex;
    this.#trackIndex(`match/${peer}`, match, { nowMs, isPending });
  }

  /** An index counts as stalled only while entries are pending. */
  #trackIndex(
    index: TrackedIndex,
    value: number,
    now: { nowMs: number; isPending: boolean },
  ): void {
    const advance = this.#lastAdvances.get(index);
    if (!now.isPending) this.#lastAdvances.delete(index);
    else if (advance?.value !== value) this.#lastAdvances.set(index, { value, sinceMs: now.nowMs });
  }

  #checkClocks({ nowMs, wallMs }: Diagnostics): ClockAnomaly | null {
    const last = this.#last;
    this.#last = { nowMs, wallMs };
    if (last === null) return null;
    const passedMs = nowMs - last.nowMs;
    const lateMs = passedMs - STALL_SAMPLE_MS;
    this.loopDelays.observe(Math.max(0, lateMs) / 1_000);
    const jumpMs = wallMs - last.wallMs - passedMs;
    if (lateMs >= STALL_MS_MIN) return { kind: "paused", amountMs: lateMs, atMs: nowMs };
    if (Math.abs(jumpMs) < WALL_JUMP_MS_MIN) return null;
    return { kind: "jumped", amountMs: jumpMs, atMs: nowMs };
  }
}
