import type { LogStore } from "../../store/ports";
import type { SnapshotWriting } from "../../store/snapshots/snapshot-store";

/**
 * Maximum slices per event loop turn when the log is outgrowing the snapshot. With small values
 * this writes about 4 MiB of state in about 15 ms. That keeps up with 0.75 MiB of log growth per
 * turn, which is more than sequential 1 MiB batches produce.
 */
export const SLICES_PER_TURN_MAX = 64;
/**
 * Time limit for starting another slice in the same turn. With 1 MiB values or a slow disk, 64
 * slices could exceed an election timeout and delay the leader's heartbeats.
 */
export const TURN_MS_MAX = 50;
/** Minimum pause between slices, in which other work can run. */
export const SLICE_PAUSE_MS = 1;

export interface WritingPaceOptions {
  readonly log: Pick<LogStore, "bytesWritten">;
  /** The value of `log.bytesWritten` by which the snapshot should be complete. */
  readonly logBytesMax: number;
  readonly file: Pick<SnapshotWriting, "byteLength">;
  /** Estimated size of the snapshot file. */
  readonly fileBytes: number;
}

/**
 * Paces a snapshot: slowly by default, and faster if the log grows quickly. Entries logged during
 * the write remain until the next snapshot, so they must fit into the budget between snapshots.
 */
export class WritingPace {
  readonly #options: WritingPaceOptions;
  readonly #logBytesAtStart: number;

  constructor(options: WritingPaceOptions) {
    this.#options = options;
    this.#logBytesAtStart = options.log.bytesWritten;
  }

  /**
   * Whether the log has used a larger fraction of its budget than the snapshot has completed. It is
   * always true once the budget is exceeded, because the size estimate was then too low.
   */
  get isBehind(): boolean {
    const { file, fileBytes, log, logBytesMax } = this.#options;
    const logged = log.bytesWritten - this.#logBytesAtStart;
    const allowed = logBytesMax - this.#logBytesAtStart;
    if (logged > allowed) return true;
    // Cross-multiply, because either denominator can be zero.
    return logged * fileBytes > file.byteLength * allowed;
  }
}
