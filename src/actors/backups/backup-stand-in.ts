/**
 * To a leader, an unmounted share looks like a local directory. So a follower *stands in* if a
 * change is still missing from its own listing after two intervals: it makes one run of a
 * `BackupUploader`.
 */
import type { KvReader } from "../../store/kv/kv-reader";
import { type BackupPosition, isBehind, namePrefix } from "./backup-names";
import type { BackupRun } from "./backup-run";
import { OVERDUE_INTERVALS } from "./backup-schedule";
import { BackupUploader, type BackupUploaderOptions } from "./backup-uploader";

export interface StandInOptions extends BackupUploaderOptions {
  readonly projection: Pick<KvReader, "access" | "revision">;
}

/** A follower's wait for a backup of the state that it has applied now. */
export class StandIn {
  readonly dueMs: number;
  readonly #options: StandInOptions;
  readonly #awaited: BackupPosition;

  constructor(options: StandInOptions) {
    const { clock, projection, schedule } = options;
    this.dueMs = clock.nowMs() + OVERDUE_INTERVALS * schedule.intervalMs;
    this.#options = options;
    this.#awaited = { revision: projection.revision, lastIndex: projection.access.index };
  }

  async backUpIfMissing(run: BackupRun): Promise<void> {
    const { catalog, view } = this.#options;
    const newest = catalog.findNewest(await run.list(namePrefix(view.clusterId)));
    catalog.noteNewest(newest);
    const isMissing = newest === null || isBehind(newest, this.#awaited);
    if (isMissing) await new BackupUploader(this.#options).backUpIfDue(run);
  }
}
