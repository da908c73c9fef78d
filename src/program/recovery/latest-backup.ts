/** Decides which backup a location stands for, and refuses if two are plausible. */
import { open, readdir } from "node:fs/promises";
import { join } from "node:path";
import {
  findDiverged,
  findFork,
  findOverlapping,
  findUndone,
  type ListedBackup,
  parseName,
} from "../../actors/backups/backup-names";
import { PARTIAL_SUFFIX } from "../../actors/backups/backup-target";
import { formatList } from "../../base/wording";
import { StartupError } from "../../model/errors";
import { backupFile } from "../../platform/files";
import { KvProjection } from "../../store/kv/kv-projection";
import type { SnapshotHead } from "../../store/ports";
import { SnapshotLoader, type SnapshotSource } from "../../store/snapshots/snapshot-loader";

export interface LocatedBackup extends ListedBackup {
  /** The path or URL that `--restore` accepts. */
  readonly path: string;
}

/** A backup that the operator has saved, renamed or compressed. */
export interface UnscheduledBackup {
  readonly path: string;
  /** Null if it is unknown. */
  readonly revision: number | null;
}

const PACKED_BACKUP = /\.backup(\.(gz|zst|zip|tar|tgz|xz|bz2|lz4|7z|age|gpg|enc))+$/;

/** `backups` are sorted newest first. Throws `data_unreadable`, which names the choices. */
export function chooseLatest(
  location: string,
  backups: readonly LocatedBackup[],
  unscheduled: readonly UnscheduledBackup[],
): LocatedBackup {
  const refuse = (cause: string) =>
    new StartupError("data_unreadable", `${location} has ${cause}; name the file that you want`);
  const [newest] = backups;
  if (newest === undefined) throw refuse("no scheduled backups");
  const conflict = findConflict(newest, backups);
  if (conflict !== null) {
    const { cause } = conflict;
    throw refuse(`backups of different histories: the newest is ${newest.path}, but ${cause}`);
  }
  const ahead = unscheduled.filter(
    ({ revision }) => revision === null || revision > newest.revision,
  );
  if (ahead.length === 0) return newest;
  throw refuse(
    `several candidates: the newest scheduled backup is ${newest.path}, but ` +
      `${listPaths(ahead)} may have later writes`,
  );
}

/** Why the newest backup is not the only plausible one. */
export interface Conflict {
  readonly cause: string;
  /** The last backup of each other history. */
  readonly others: readonly LocatedBackup[];
}

/** `backups` are sorted newest first. Returns null if `newest` supersedes all others. */
export function findConflict(
  newest: LocatedBackup,
  backups: readonly LocatedBackup[],
): Conflict | null {
  const others = findOverlapping(backups, newest.cluster);
  if (others.length > 0) {
    return { cause: `its cluster ran at the same time as that of ${listPaths(others)}`, others };
  }
  // Revisions grow across restores, unless a cluster has started empty or lost writes.
  const highest = backups.reduce((best, one) => (one.revision > best.revision ? one : best));
  if (highest !== newest) {
    return { cause: `${highest.path} has a higher revision`, others: [highest] };
  }
  const own = backups.filter(({ cluster }) => cluster === newest.cluster);
  const fork = findFork(own);
  if (fork !== null) {
    const { ahead, behind } = fork;
    const cause = `${behind.path} does not continue ${ahead.path}, so one may be from a clone`;
    return { cause, others: [ahead] };
  }
  const diverged = findDiverged(newest, own);
  if (diverged !== null) {
    const cause = `${diverged.path} may have other writes, as after a clone or a rollback of disks`;
    return { cause, others: [diverged] };
  }
  // The cluster reports the same loss while it runs, until the operator accepts it.
  const undone = findUndone(own);
  if (undone === null) return null;
  return { cause: `its cluster has lost writes that are in ${undone.path}`, others: [undone] };
}

const listPaths = (backups: readonly { readonly path: string }[]): string =>
  formatList(backups.map(({ path }) => path));

export function describeChoice(latest: LocatedBackup, backups: readonly LocatedBackup[]): string {
  const choice = `the latest backup is ${latest.path}`;
  const earlier = backups.find(({ cluster }) => cluster !== latest.cluster);
  if (earlier === undefined) return choice;
  return (
    `${choice}: cluster ${latest.cluster} follows cluster ${earlier.cluster}, ` +
    `whose last backup is ${earlier.path}`
  );
}

/** Returns a warning if the cluster of `latest` has an earlier series. */
export function describeEarlierSeries(
  latest: LocatedBackup,
  backups: readonly LocatedBackup[],
): string | null {
  const earlier = backups.find(
    ({ cluster, series }) => cluster === latest.cluster && series < latest.series,
  );
  if (earlier === undefined) return null;
  return `${latest.path} is from a later series, so it may lack writes of ${earlier.path}`;
}

/** Whether a file is named like a backup, packed or not. */
export const isBackupName = (name: string): boolean =>
  name.endsWith(".backup") || PACKED_BACKUP.test(name);

/** Finds compressed and encrypted backups by their names, in a map of names to paths. */
export const findPacked = (paths: ReadonlyMap<string, string>): readonly UnscheduledBackup[] =>
  [...paths]
    .filter(([name]) => PACKED_BACKUP.test(name) && !name.includes("/"))
    .map(([name, path]) => ({ path, revision: parseName(name)?.revision ?? null }));

/** In a directory, the headers of the files also reveal backups with any other name. */
export async function findUnscheduled(directory: string): Promise<readonly UnscheduledBackup[]> {
  const entries = await readdir(directory, { withFileTypes: true });
  const names = entries.filter((entry) => entry.isFile()).map(({ name }) => name);
  const found = [...findPacked(new Map(names.map((name) => [name, join(directory, name)])))];
  for (const name of names) {
    if (parseName(name)?.name === name || name.endsWith(PARTIAL_SUFFIX)) continue;
    const path = join(directory, name);
    const head = await readBackupHead(path);
    if (head !== null) found.push({ path, revision: head.revision });
  }
  return found;
}

/** Returns null unless the file is a readable backup in Balsa's own format. */
export async function readBackupHead(path: string): Promise<SnapshotHead | null> {
  try {
    await using file = await open(path);
    return readHead(backupFile(path, file.fd));
  } catch {
    return null;
  }
}

/** Like `readBackupHead`, for an open file. */
export function readHead(file: SnapshotSource): SnapshotHead | null {
  try {
    const makeProjection = () => new KvProjection();
    const loader = new SnapshotLoader({ file, expected: {}, makeProjection });
    loader.step();
    return loader.head;
  } catch {
    return null;
  }
}
