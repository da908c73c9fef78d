/**
 * A node deletes a log or snapshot file only if it can prove that the file is redundant. Otherwise
 * it renames the file to `kept-REASON-NUMBER-*.kept`, which the store ignores. The files with one
 * prefix form a set, and belong to one history.
 *
 *     reason     the files                                             the number
 *     replaced   a snapshot has taken their place                      the snapshot's last index
 *     damaged    are corrupt snapshots that the log does not reach     the newest one's last index
 *     diverged   had a state that differed from the majority's         the incarnation
 *     removed    were `removed-*` when the node joined once more       counts these sets
 *
 * A full disk deletes sets, so that they never keep a node from working or healing.
 */
import { type FileSystem, type KeptSet, NoSpaceError, type RemoveOptions } from "../ports";
import { withReserve } from "./reserve";

export const KEPT_PREFIX = "kept-";
/** Ordered by how likely a set is to have the only copy of a write. The first is deleted first. */
const REASONS = ["replaced", "damaged", "diverged", "removed"] as const;
type Reason = (typeof REASONS)[number];

export const keptSet = (reason: Reason, number: number): KeptSet =>
  `${KEPT_PREFIX}${reason}-${number}-`;

/** The suffix is part of the stored format: earlier releases have left files with it. */
export const keptName = (set: KeptSet, name: string): string => `${set}${name}.kept`;

export interface DiscardOptions extends RemoveOptions {
  /** The set that receives the files. Without it, they are deleted. */
  readonly keptAs?: KeptSet | undefined;
}

/** Deletes a file, or moves it to a set. The next directory sync makes that durable. */
export function discardFile(files: FileSystem, name: string, options: DiscardOptions = {}): void {
  if (options.keptAs === undefined) files.remove(name, options);
  else keepFile(files, name, options.keptAs);
}

/**
 * Moves a file to a set, and overwrites none. If the disk is too full for that, it deletes the
 * other sets, and as a last resort the file.
 */
export function keepFile(files: FileSystem, name: string, set: KeptSet, nameInSet = name): void {
  let newName = keptName(set, nameInSet);
  while (files.exists(newName)) newName = set + newName;
  try {
    withReserve(
      () => freeKeptSet(files, set) !== null,
      () => files.rename(name, newName),
    );
  } catch (error) {
    if (!(error instanceof NoSpaceError)) throw error;
    files.remove(name);
    files.onKeptDeleted?.(name);
  }
}

/** Returns the sets that were kept for `reason`, oldest first. */
export function findKeptSets(files: Pick<FileSystem, "list">, reason: Reason): readonly KeptSet[] {
  const pattern = new RegExp(`^${KEPT_PREFIX}${reason}-(0|[1-9]\\d{0,15})-`);
  const numbers = files.list().flatMap((name) => pattern.exec(name)?.[1] ?? []);
  return [...new Set(numbers.map(Number))]
    .sort((a, b) => a - b)
    .map((number) => keptSet(reason, number));
}

/** Durably deletes a set. Returns false if it has no files. */
export function removeKeptSet(files: FileSystem, set: KeptSet): boolean {
  const names = files.list().filter((name) => name.startsWith(set));
  for (const name of names) files.remove(name);
  files.syncDirectory();
  return names.length > 0;
}

/** Deletes one set to free space on a full disk, and returns it. Returns null if there is none. */
export function freeKeptSet(files: FileSystem, except?: KeptSet): KeptSet | null {
  const sets = REASONS.flatMap((reason) => findKeptSets(files, reason));
  const freed = sets.find((set) => set !== except && removeKeptSet(files, set)) ?? null;
  if (freed !== null) files.onKeptDeleted?.(`${freed}*`);
  return freed;
}
