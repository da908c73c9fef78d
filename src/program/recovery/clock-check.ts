/**
 * The revision after a restore or a recovery comes from the wall clock, so a clock that was reset
 * would repeat the fencing tokens of an earlier one. These checks find such a clock.
 */
import { statSync } from "node:fs";
import { basename } from "node:path";
import { parseName } from "../../actors/backups/backup-names";
import { StartupError } from "../../model/errors";
import { REVISION_EPOCH_MS } from "../../store/directory/restore";
import type { SnapshotSource } from "../../store/snapshots/snapshot-loader";
import { readHead } from "./latest-backup";

/** Allows for a clock that is set to the local time of any zone. */
const CLOCK_LAG_MS_MAX = 24 * 3_600_000;

const describeClock = (wallMs: number): string =>
  `new revisions depend on this machine's clock, which shows ${new Date(wallMs).toISOString()}`;

/** Throws `bad_flag` if the clock is wrong for any data. */
export function checkClock(wallMs: number): void {
  if (wallMs > REVISION_EPOCH_MS) return;
  throw new StartupError("bad_flag", `${describeClock(wallMs)}: set the clock`);
}

/** Returns a description if the clock shows a time well before data was written, or null. */
export function describeClockLag(wallMs: number, writtenMs: number): string | null {
  if (wallMs >= writtenMs - CLOCK_LAG_MS_MAX) return null;
  const written = new Date(writtenMs).toISOString();
  return `${describeClock(wallMs)}, but the data is from ${written}: set the clock`;
}

/**
 * Throws `bad_flag` if the clock is behind both the cluster time in a backup and the time of its
 * file. Either alone can come from a wrong clock, and a copy of the file has a new time.
 */
export function checkClockAgainst(backup: SnapshotSource, wallMs: number): void {
  const clusterTimeMs = readHead(backup)?.timeMs ?? 0;
  const lag = describeClockLag(wallMs, Math.min(clusterTimeMs, fileTimeMs(backup.path)));
  if (lag === null) return;
  throw new StartupError("bad_flag", `${lag}; if it is right, copy ${backup.path} to another name`);
}

function fileTimeMs(path: string): number {
  try {
    return parseName(basename(path))?.wallMs ?? statSync(path).mtimeMs;
  } catch {
    // An S3 object has no local metadata.
    return 0;
  }
}
