/**
 * Empties a data directory for a new identity without deleting its data: the files get a prefix
 * that the store ignores. The files of an earlier identity then move on to a set of kept files.
 */
import type { FileSystem, KeptSet } from "../ports";
import { ORIGINAL_PREFIX } from "./data-files";
import { IDENTITY_FILE } from "./identity";
import { KEPT_PREFIX, keepFile, keptName, keptSet } from "./kept-files";
import { RESERVE_FILE } from "./reserve";

export const SET_ASIDE_PREFIX = "removed-";
/** The identity has this name while the other files are renamed, so a crash is detected. */
const MARKER_FILE = "identity.leaving";
const EARLIER_IDENTITY = SET_ASIDE_PREFIX + IDENTITY_FILE;

/** Whether the store ignores this file because it was set aside, for whatever reason. */
export const isSetAside = (name: string): boolean =>
  [SET_ASIDE_PREFIX, ORIGINAL_PREFIX, KEPT_PREFIX].some((prefix) => name.startsWith(prefix));

/** The directory must be locked. It does nothing if the directory has no identity. */
export function setAside(files: FileSystem): void {
  if (!files.exists(IDENTITY_FILE)) return;
  keepEarlier(files);
  files.syncDirectory();
  files.rename(IDENTITY_FILE, MARKER_FILE);
  finishSettingAside(files);
}

/** Completes a `setAside` that was interrupted, if there is one. */
export function finishSettingAside(files: FileSystem): void {
  if (!files.exists(MARKER_FILE)) return;
  files.syncDirectory();
  for (const name of files.list()) {
    if (name === RESERVE_FILE) files.remove(name);
    else if (isStoreFile(name)) files.rename(name, SET_ASIDE_PREFIX + name);
  }
  files.syncDirectory();
  files.rename(MARKER_FILE, EARLIER_IDENTITY);
  files.syncDirectory();
}

/** Frees the prefix. The identity moves last, so that a repeat after a crash uses the same set. */
function keepEarlier(files: FileSystem): void {
  const names = files
    .list()
    .filter((name) => name.startsWith(SET_ASIDE_PREFIX))
    .map((name) => name.slice(SET_ASIDE_PREFIX.length));
  const set = findUnfinishedSet(files);
  const keep = (name: string) => keepFile(files, SET_ASIDE_PREFIX + name, set, name);
  for (const name of names) if (name !== IDENTITY_FILE) keep(name);
  if (!names.includes(IDENTITY_FILE)) return;
  files.syncDirectory();
  keep(IDENTITY_FILE);
}

/** Returns the first set that has no identity, or no file at all. */
function findUnfinishedSet(files: FileSystem): KeptSet {
  let number = 1;
  while (files.exists(keptName(keptSet("removed", number), IDENTITY_FILE))) number++;
  return keptSet("removed", number);
}

const isStoreFile = (name: string): boolean => name.endsWith(".balsa") && !isSetAside(name);
