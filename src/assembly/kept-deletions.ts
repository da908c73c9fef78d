import type { Logger } from "../actors/runtime/logger";
import type { FileSystem } from "../store/ports";

/** Logs each file that a full disk deletes although it may have the only copy of a write. */
export function logKeptDeletions(files: FileSystem, logger: Logger): void {
  files.onKeptDeleted = (pattern) =>
    logger("warn", "deleted kept files, because the disk is full", {
      files: files.describe(pattern),
    });
}
