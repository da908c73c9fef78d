/**
 * Reports data files that were deleted while this node runs. Writes to a deleted file still
 * succeed, so nothing else would notice before the next start.
 *
 * The node keeps running, because its memory may hold the only copy of the data. For Raft, this is
 * the same as a disk that is lost when the node stops.
 */

import { every, type Interval } from "../actors/raft/module";
import type { Clock } from "../actors/runtime/clock";
import type { Logger } from "../actors/runtime/logger";
import { gauge, type Metric } from "../base/metric";
import type { FileSystem } from "../store/ports";
import type { HealthCheck } from "./why/evidence";

const CHECK_INTERVAL_MS = 2000;
/** The files that the next start needs. */
const NEEDED_FILE = /^(?:identity|hard-state|log-.*|snapshot-.*)\.balsa$/;

export class DeletedFiles {
  readonly #interval: Interval;
  #names: readonly string[] = [];

  constructor(
    private readonly files: Pick<FileSystem, "listDeleted"> | null,
    clock: Clock,
    private readonly logger: Logger,
  ) {
    this.#interval = every(clock, CHECK_INTERVAL_MS, () => this.#check());
  }

  start(): void {
    if (this.files?.listDeleted !== undefined) this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
  }

  metric(): Metric {
    const help = "Data files that were deleted while this node runs";
    return gauge("balsa_deleted_data_files", help, this.#names.length);
  }

  explain(): readonly HealthCheck[] {
    const files = this.#names.length;
    if (files === 0) return [];
    return [{ about: "files", ok: false, says: this.#describe(), numbers: { files } }];
  }

  #check(): void {
    const before = this.#names.length;
    this.#names = (this.files?.listDeleted?.() ?? []).filter((name) => NEEDED_FILE.test(name));
    if (this.#names.length > before) this.logger("error", this.#describe());
  }

  #describe(): string {
    const [first, ...others] = this.#names;
    const more = others.length > 0 ? ` and ${others.length} more` : "";
    return (
      `data files were deleted while this node runs (${first}${more}), so it may lose its data ` +
      "when it stops: run `balsa backup` now, then replace this node or restore the backup"
    );
  }
}
