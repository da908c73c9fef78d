/**
 * Empties a data directory for a new identity without deleting its data: the files get a prefix
 * that the store ignores. Only the most recent set of such files is kept.
 */
import type { FileSystem } from "../ports";
import { IDENTITY_FILE } from "./identity";
import { RESERVE_FILE } from "./reserve";

export const SET_ASIDE_PREFIX = "removed-";
/** The identity has this name while the other files are renamed, so a crash is detected. */
const MARKER_FILE = "identity.leaving";

/** The directory must be locked. It does nothing if the directory has no identity. */
export function setAside(files: FileSystem): void {
  if (!files.exists(IDENTITY_FILE)) return;
  for (const name of files.list()) if (name.startsWith(SET_ASIDE_PREFIX)) files.remove(name);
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
  files.rename(MARKER_FILE, SET_ASIDE_PREFIX + IDENTITY_FILE);
  files.syncDirectory();
}

const isStoreFile = (name: string): boolean =>
  name.endsWith(".balsa") && !name.startsWith(SET_ASIDE_PREFIX);
