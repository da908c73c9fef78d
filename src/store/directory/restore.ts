/**
 * Initializes a data directory from a backup, which becomes the first snapshot of a new cluster.
 *
 * Keys keep their values, revisions and versions. Revisions and tokens that clients got from the
 * old cluster must not be valid in the new one, so the log index and the revision jump far ahead
 * and the cluster ID changes. Cached results are dropped because they refer to the old log. The
 * history is dropped too, so a watch that resumes from an old revision fails as compacted.
 *
 * All founding members must write the same snapshot, so this step cannot distinguish two restores
 * of one backup. The first leader does that with a `finishRestore` entry, which contains a random
 * cluster ID and a revision derived from its clock. Writes and linearizable reads wait for it.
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
import { loadSnapshot, SnapshotLoader, type SnapshotSource } from "../snapshots/snapshot-loader";
import { replaceFile } from "./data-files";
import { HardStateFile } from "./hard-state";

/**
 * The amount added to the log index and the revision. It exceeds what a cluster writes between a
 * backup and its loss. etcd recommends the same value for `--bump-revision`.
 */
export const RESTORE_STEP = 1_000_000_000;
/** The term of the restored snapshot. The first leader has a higher term. */
const RESTORED_TERM = term(1);

/** An upper bound for any cluster's write rate. */
const REVISIONS_PER_MS = 1000;
const REVISION_EPOCH_MS = Date.UTC(2025, 0);
/** Leaves headroom below 2^53 for later revisions and lease IDs, even if the clock is wrong. */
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
  /** Derives the new cluster's ID from the backup's checksum. */
  readonly resolveClusterId: (checksum: number) => ClusterId;
  readonly founders: Configuration;
  /** See `StoreLimits`. */
  readonly snapshotBlockBytes: number;
}

/** Identifies the restore that initialized a data directory. */
export interface Restored {
  readonly clusterId: ClusterId;
  /** The backup's checksum; see `SnapshotInfo`. */
  readonly checksum: number;
}

/**
 * Durably writes the new cluster's first snapshot and term. The hard state file must be unused.
 * Throws `StartupError` `data_unreadable` if the backup is not a valid snapshot.
 */
export function restoreSnapshot(fileSystem: FileSystem, options: RestoreOptions): Restored {
  const { backup, resolveClusterId, founders, snapshotBlockBytes } = options;
  const { info, state } = loadBackup(backup);
  const clusterId = provisionalId(resolveClusterId(info.checksum));
  rebase(state, clusterId);
  const configuration = { index: logIndex(0), configuration: founders };
  const view = state.openView();
  const chunks = encodeSnapshot(view, { clusterId, configuration }, snapshotBlockBytes);
  replaceFile(fileSystem, snapshotName(view.head), chunks);
  const hardState = HardStateFile.open(fileSystem, () => {});
  hardState.writeNow({ hardState: { term: RESTORED_TERM, votedFor: null } });
  hardState.close();
  return { clusterId, checksum: info.checksum };
}

function rebase(state: KvProjection, clusterId: ClusterId): void {
  state.rebase({
    clusterId,
    index: indexPlus(state.appliedIndex, RESTORE_STEP),
    term: RESTORED_TERM,
    revision: revision(state.revision + RESTORE_STEP),
  });
}

/**
 * Does the work of a restore, but writes nothing. Yields how many bytes of the backup it has read,
 * and returns what the backup contains. Throws like `SnapshotLoader.step`.
 */
export function* rehearseRestore(file: SnapshotSource) {
  const loader = new SnapshotLoader({
    file,
    expected: {},
    makeProjection: () => new KvProjection(),
  });
  let loaded = loader.step();
  for (; loaded === null; loaded = loader.step()) yield loader.readBytes;
  const { head, state } = loaded;
  rebase(state, provisionalId(head.clusterId));
  for (const _ of encodeSnapshot(state.openView(), head)) yield loader.readBytes;
  const { access, clusterId, keyCount: keys, revision } = head;
  return { clusterId, revision, keys, hasAuthentication: access.isEnabled };
}

/** Whether `backup` is a readable backup with a different checksum. */
export function isAnotherBackup(backup: SnapshotSource, checksum: number): boolean {
  let tail: Uint8Array;
  try {
    tail = backup.read(Math.max(0, backup.size() - END_BYTES), END_BYTES);
  } catch {
    // The backup was moved or deleted after the restore. It is no longer needed.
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
    const advice = "it is not a valid backup; pass another one to --restore";
    throw new StartupError("data_unreadable", `${error.message}: ${advice}`);
  }
}
