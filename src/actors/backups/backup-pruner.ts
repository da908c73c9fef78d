/**
 * Deletes the files that retention has selected. A target can refuse some of them for a long time,
 * as under a bucket lock or a legal hold, so a failure never keeps the others from being deleted.
 */
import { messageOf } from "../../base/thrown";
import type { Clock } from "../runtime/clock";
import type { BackupRun } from "./backup-run";

/** One pass ends after this many failures, so that a long lock does not delay new backups. */
export const DELETE_FAILURES_MAX = 100;
/** So that timeouts do not delay them either, a failure after this time ends the pass. */
const PASS_MS_MAX = 30_000;

export interface PruneResult {
  readonly deleted: ReadonlySet<string>;
  /** The first error, or null if all files were deleted. */
  readonly failure: string | null;
}

export class BackupPruner {
  /** The next pass starts after this file, so that every file gets its turn. */
  #lastFailed = "";

  constructor(private readonly clock: Clock) {}

  async prune(run: BackupRun, newestFirst: readonly string[]): Promise<PruneResult> {
    // Locks on the oldest files end first.
    const names = newestFirst.toReversed();
    const start = names.indexOf(this.#lastFailed) + 1;
    const endsAtMs = this.clock.nowMs() + PASS_MS_MAX;
    const deleted = new Set<string>();
    const failures: string[] = [];
    for (const name of [...names.slice(start), ...names.slice(0, start)]) {
      try {
        await run.remove(name);
        deleted.add(name);
      } catch (error) {
        this.#lastFailed = name;
        failures.push(messageOf(error));
        const isOver = failures.length === DELETE_FAILURES_MAX || this.clock.nowMs() >= endsAtMs;
        if (isOver || run.isAborted) break;
      }
    }
    return { deleted, failure: failures[0] ?? null };
  }
}
