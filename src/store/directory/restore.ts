/**
 * Founds a data directory from a backup: the first snapshot of a new cluster.
 *
 * Keys and values stay as they are, with their revisions and versions. What the old cluster's
 * clients hold in hand must not silently mean something here: log positions and the store's
 * revision go on far above whatever the old cluster may have reached since the backup, so an old
 * position lies below all that is held, and an old token names another cluster. Answers remembered
 * for retries are dropped: they speak of positions that this log never had. So is the history: a
 * watch that goes on from an old position is told that it has missed something.
 *
 * Every founder must write the same snapshot, so this step alone cannot tell two restores of one
 * backup apart. The first leader does that with a `finishRestore` entry, which carries a random
 * cluster id and a revision taken from its clock. Writes and linearizable reads wait for it.
 */
import { provisionalId } from "../../model/cluster-id";
import { StartupError } from "../../model/errors";
import {
  type ClusterId,
  type Configuration,
  indexPlus,
  logIndex,
  type Revision,
  revision,
  term,
} from "../../model/types";
import { KvProjection } from "../kv/kv-projection";
import { type FileSystem, SnapshotDamagedError } from "../ports";
import { snapshotName } from "../snapshots/snapshot-file";
import { END_BYTES, encodeSnapshot, readEnd } from "../snapshots/snapshot-format";
import { loadSnapshot, type SnapshotSource } from "../snapshots/snapshot-loader";
import { replaceFile } from "./data-files";
import { HardStateFile } from "./hard-state";

/**
 * How far indexes and revisions are moved on: more than any cluster writes between a backup and
 * the loss of it. Source: etcd's `--bump-revision`, which proposes as much.
 */
export const RESTORE_STEP = 1_000_000_000;
/** Of the entry that the restored state stands for; the new cluster's first leader has the next. */
const RESTORED_TERM = term(1);

/** More than any cluster writes. */
const REVISIONS_PER_MS = 1000;
const REVISION_EPOCH_MS = Date.UTC(2025, 0);
/** Leaves room below 2^53 for later revisions and lease ids, however wrong a clock is. */
export const RESTORED_REVISION_MAX = 2 ** 52;

/**
 * The revision at which a restored cluster continues. It grows with the wall clock faster than a
 * cluster writes, so it is above all revisions of earlier restores. The backup's age matters only
 * when the backup itself is ahead of the clock, as it is shortly after a restore.
 */
export function restoredRevision(
  restored: { readonly revision: Revision; readonly lastTimeMs: number },
  wallMs: number,
): Revision {
  const since = (startMs: number) => Math.max(0, Math.floor(wallMs - startMs)) * REVISIONS_PER_MS;
  const byAge = restored.revision + since(Math.max(restored.lastTimeMs, REVISION_EPOCH_MS));
  return revision(Math.min(Math.max(since(REVISION_EPOCH_MS), byAge), RESTORED_REVISION_MAX));
}

export interface RestoreOptions {
  readonly backup: SnapshotSource;
  /** What a cluster is called that begins with the backup of this checksum. */
  readonly clusterIdOf: (checksum: number) => ClusterId;
  readonly founders: Configuration;
  /** See `StoreLimits`. */
  readonly snapshotBlockBytes: number;
}

/** What a data directory was founded from. */
export interface Restored {
  readonly clusterId: ClusterId;
  /** Of the backup; see `SnapshotInfo`. */
  readonly checksum: number;
}

/**
 * Writes the new cluster's first snapshot and its term, durably, beside an unused hard state.
 * Errors: `StartupError` `data_unreadable` when the backup is no whole snapshot.
 */
export function restoreSnapshot(fileSystem: FileSystem, options: RestoreOptions): Restored {
  const { backup, clusterIdOf, founders, snapshotBlockBytes } = options;
  const { info, state } = loadBackup(backup);
  const clusterId = provisionalId(clusterIdOf(info.checksum));
  state.refound({
    clusterId,
    index: indexPlus(info.lastIndex, RESTORE_STEP),
    term: RESTORED_TERM,
    revision: revision(state.revision + RESTORE_STEP),
  });
  const configuration = { index: logIndex(0), configuration: founders };
  const cut = state.cut();
  const pieces = encodeSnapshot(cut, { clusterId, configuration }, snapshotBlockBytes);
  replaceFile(fileSystem, snapshotName(cut.head), pieces);
  const hardState = HardStateFile.open(fileSystem, () => {});
  hardState.writeNow({ hardState: { term: RESTORED_TERM, votedFor: null } });
  hardState.close();
  return { clusterId, checksum: info.checksum };
}

/** Whether this is another backup than that of `checksum`, as far as it is one at all. */
export function isAnotherBackup(backup: SnapshotSource, checksum: number): boolean {
  let tail: Uint8Array;
  try {
    tail = backup.read(Math.max(0, backup.size() - END_BYTES), END_BYTES);
  } catch {
    // Moved or removed since: it contradicts nothing, and is not needed.
    return false;
  }
  const end = readEnd(tail);
  return end !== null && end.checksum !== checksum;
}

function loadBackup(file: SnapshotSource) {
  try {
    return loadSnapshot({ file, expected: {}, makeProjection: () => new KvProjection() });
  } catch (error) {
    if (!(error instanceof SnapshotDamagedError)) throw error;
    const how = "it is not a whole backup; give another one with --restore";
    throw new StartupError("data_unreadable", `${error.message}: ${how}`);
  }
}
