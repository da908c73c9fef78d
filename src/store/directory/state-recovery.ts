/**
 * Recovers the state at startup from the newest usable snapshot and the log after it. If that
 * snapshot is corrupt, recovery falls back to the previous one. A log that starts at entry 1 needs
 * no snapshot.
 */
import { FatalError } from "../../model/errors";
import type { ClusterId, LogIndex, SnapshotInfo } from "../../model/types";
import type { KvProjection } from "../kv/kv-projection";
import { type RecoveredLog, recoverLog, requiredSnapshotIndex } from "../log/log-recovery";
import { type FileSystem, type RecoveredSnapshot, SnapshotDamagedError } from "../ports";
import {
  type FoundSnapshot,
  findSnapshots,
  keepOnly,
  quarantineSnapshots,
  readInfo,
} from "../snapshots/snapshot-file";
import { loadSnapshot } from "../snapshots/snapshot-loader";
import { adviceForDamage } from "./data-files";
import type { DurableMark } from "./hard-state-slot";
import { findKeptSets, keepFile, keptSet } from "./kept-files";

export interface StateRecoveryOptions {
  /** The last recorded durable position of the log. */
  readonly mark: DurableMark;
  readonly clusterId: ClusterId;
  readonly makeProjection: () => KvProjection;
  readonly snapshotsKept: number;
}

export interface RecoveredState {
  /** The snapshot's state, or an empty state. */
  readonly projection: KvProjection;
  readonly snapshot: RecoveredSnapshot | null;
  readonly log: RecoveredLog;
  /** Newest first. */
  readonly published: readonly SnapshotInfo[];
  /**
   * Unusable snapshots. If the log ends before the last index of one of them, this node may have
   * lost entries that it acknowledged.
   */
  readonly damages: readonly DamagedSnapshot[];
}

/** An unusable snapshot file and the reason. */
export interface DamagedSnapshot {
  readonly name: string;
  /** Taken from the file name. */
  readonly lastIndex: LogIndex;
  readonly line: string;
}

interface UsableSnapshot {
  readonly snapshot: RecoveredSnapshot;
  readonly projection: KvProjection;
}

/** Throws the errors of `recoverLog`, or `FatalError` `snapshot_corrupted`. */
export function recoverState(
  fileSystem: FileSystem,
  options: StateRecoveryOptions,
): RecoveredState {
  const damages: DamagedSnapshot[] = [];
  const usable = findUsable(fileSystem, options, damages);
  const log = recoverLog(fileSystem, options.mark, usable?.snapshot.info ?? null);
  if (usable !== null) keepReplacedSnapshots(fileSystem, usable.snapshot.info);
  const older = olderThan(usable, findSnapshots(fileSystem))
    .slice(0, options.snapshotsKept - 1)
    .flatMap((snapshot) => infoOrDamage(fileSystem, snapshot, damages) ?? []);
  return {
    projection: usable?.projection ?? options.makeProjection(),
    snapshot: usable?.snapshot ?? null,
    log,
    published: usable ? [usable.snapshot.info, ...older] : [],
    damages,
  };
}

/**
 * Quarantines corrupt snapshots and removes obsolete ones. Call it only after `lostUpTo` is
 * durable, because an interrupted start must find the same corruption again.
 */
export function cleanUpSnapshots(
  fileSystem: FileSystem,
  { damages, log, published }: Pick<RecoveredState, "damages" | "log" | "published">,
): void {
  const isCovered = ({ lastIndex }: DamagedSnapshot) => lastIndex <= log.log.lastIndex;
  const set = keptSet("damaged", damages[0]?.lastIndex ?? 0);
  for (const { name } of damages.filter((damage) => !isCovered(damage))) {
    if (fileSystem.exists(name)) keepFile(fileSystem, name, set);
  }
  quarantineSnapshots(
    fileSystem,
    damages.filter(isCovered).map(({ name }) => name),
  );
  keepOnly(fileSystem, published);
}

/** If the log before `newest` was kept, the snapshots that only it continued join its set. */
function keepReplacedSnapshots(fileSystem: FileSystem, newest: SnapshotInfo): void {
  const set = keptSet("replaced", newest.lastIndex);
  if (!findKeptSets(fileSystem, "replaced").includes(set)) return;
  const neededIndex = requiredSnapshotIndex(fileSystem);
  for (const { lastIndex, name } of findSnapshots(fileSystem)) {
    if (lastIndex < Math.min(neededIndex, newest.lastIndex)) keepFile(fileSystem, name, set);
  }
}

/** Loads the newest intact snapshot that connects to the log. Returns null if there is none. */
function findUsable(
  fileSystem: FileSystem,
  options: StateRecoveryOptions,
  damages: DamagedSnapshot[],
): UsableSnapshot | null {
  const neededIndex = requiredSnapshotIndex(fileSystem);
  const usable = loadNewestIntact(fileSystem, options, damages, neededIndex);
  if (usable === null && neededIndex > 0 && damages.length > 0)
    throw corruptionError(fileSystem, damages, neededIndex);
  return usable;
}

type LoadOptions = Pick<StateRecoveryOptions, "clusterId" | "makeProjection">;

/** Loads the newest intact snapshot that reaches `neededIndex`. Adds newer ones to `damages`. */
export function loadNewestIntact(
  fileSystem: FileSystem,
  options: LoadOptions,
  damages: DamagedSnapshot[],
  neededIndex = 0,
): UsableSnapshot | null {
  for (const snapshot of findSnapshots(fileSystem)) {
    if (snapshot.lastIndex < neededIndex) break;
    const usable = load(fileSystem, snapshot, options, damages);
    if (usable) return usable;
  }
  return null;
}

function load(
  fileSystem: FileSystem,
  found: FoundSnapshot,
  { clusterId, makeProjection }: LoadOptions,
  damages: DamagedSnapshot[],
): UsableSnapshot | null {
  const { lastIndex, lastTerm, name } = found;
  const opened = fileSystem.open(name, { create: false });
  const path = fileSystem.describe(name);
  const file = { path, size: () => opened.size(), read: opened.read.bind(opened) };
  try {
    const expected = { clusterId, lastIndex, lastTerm };
    const { head, info, state } = loadSnapshot({ file, expected, makeProjection });
    const { configuration, timeMs } = head;
    return { projection: state, snapshot: { info, configuration, timeMs } };
  } catch (error) {
    if (!(error instanceof SnapshotDamagedError)) throw error;
    damages.push({ name, lastIndex, line: error.message });
    return null;
  } finally {
    opened.close();
  }
}

function olderThan(
  usable: UsableSnapshot | null,
  found: readonly FoundSnapshot[],
): FoundSnapshot[] {
  const index = usable?.snapshot.info.lastIndex ?? 0;
  return found.filter(({ lastIndex }) => lastIndex < index);
}

/** Checks only the last record. An older snapshot is read in full only when it is needed. */
function infoOrDamage(
  fileSystem: FileSystem,
  found: FoundSnapshot,
  damages: DamagedSnapshot[],
): SnapshotInfo | null {
  const info = readInfo(fileSystem, found);
  if (info !== null) return info;
  const path = fileSystem.describe(found.name);
  const { lastIndex, name } = found;
  damages.push({ name, lastIndex, line: `${path}: damaged at its end (no last record)` });
  return null;
}

function corruptionError(
  fileSystem: FileSystem,
  damages: readonly DamagedSnapshot[],
  neededIndex: number,
): FatalError {
  const lines = damages.map(({ line }) => line).join("; ");
  const message =
    `${lines}; the log starts after entry ${neededIndex}, and no other snapshot reaches ` +
    "that far";
  const file = fileSystem.describe(damages[0]?.name ?? "");
  return new FatalError("snapshot_corrupted", message, { file, nextStep: adviceForDamage(file) });
}
