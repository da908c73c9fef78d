/**
 * Proves that a `diverged` set is redundant, so that faulty memory does not fill the disk with one
 * set after another.
 *
 * 1. After a divergence, the node copies a snapshot from the leader. An empty file records the
 *    *source*: the term and the start ID of that leader's process.
 * 2. The next divergence moves that file to its set.
 * 3. If the node then copies from the same source, it is still in that term. So that process has
 *    sent everything in the set, and still has it. A reverted disk would have ended the process.
 */
import type { StartId, Term } from "../../model/types";
import { type FileSystem, type KeptSet, NoSpaceError } from "../ports";
import { createMarker } from "./data-files";
import { findKeptSets, keepFile, keptName, removeKeptSet } from "./kept-files";

export interface CopySource {
  readonly term: Term;
  readonly startId: StartId;
}

const PREFIX = "copied-from-";
const findMarkers = (files: FileSystem) => files.list().filter((name) => name.startsWith(PREFIX));

/** Call it once a snapshot from `source` has durably replaced an empty log. */
export function recordCopySource(files: FileSystem, { startId, term }: CopySource): void {
  const marker = `${PREFIX}${term}-${startId}.balsa`;
  const sets = findKeptSets(files, "diverged");
  if (sets.length === 0) return;
  for (const set of sets) if (files.exists(keptName(set, marker))) removeKeptSet(files, set);
  for (const name of findMarkers(files)) files.remove(name);
  try {
    createMarker(files, marker);
  } catch (error) {
    // Without the marker, the next set stays.
    if (!(error instanceof NoSpaceError)) throw error;
  }
}

/** Must precede the set's other files. An earlier identity can have left some under this prefix. */
export function keepCopySource(files: FileSystem, set: KeptSet): void {
  const isNew = !findKeptSets(files, "diverged").includes(set);
  for (const name of findMarkers(files)) {
    if (isNew) keepFile(files, name, set);
    else files.remove(name);
  }
}
