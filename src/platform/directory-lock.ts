/**
 * Sole ownership of a directory, by `flock(2)` on a file in it.
 *
 * The kernel ties the lock to the open file: it ends with the process, however that dies, so there
 * is no stale lock to judge and no pid to be mistaken for another. It holds between containers that
 * share a volume, which an abstract socket would not, and works on Linux and macOS.
 */
import { closeSync, ftruncateSync, openSync, readFileSync, writeSync } from "node:fs";
import { constants } from "node:os";
import { StartupError } from "../model/errors";
import { adviceOnCode } from "../store/directory/data-files";
import { cLibrary } from "./libc";

const LOCK_EX = 2;
const LOCK_NB = 4;

export interface DirectoryLock {
  release(): void;
}

/**
 * Takes the lock at `path` or throws. Errors: `StartupError` `data_locked`, or `data_unreadable`
 * where nothing can be locked there; those of opening the file.
 */
export function lockDirectory(path: string): DirectoryLock {
  const library = cLibrary();
  if (library === null) {
    throw new StartupError("data_unreadable", "no C library found whose flock could be called");
  }
  const descriptor = openSync(path, "a+");
  if (library.flock(descriptor, LOCK_EX | LOCK_NB) !== 0) {
    const errno = library.errno();
    closeSync(descriptor);
    throw errno === constants.errno.EWOULDBLOCK ? heldByAnother(path) : notLockable(path, errno);
  }
  noteOwner(descriptor);
  return { release: () => closeSync(descriptor) };
}

/** Writes the process id, for people only: on a full disk the lock holds without it. */
function noteOwner(descriptor: number): void {
  try {
    ftruncateSync(descriptor);
    writeSync(descriptor, `${process.pid}\n`);
  } catch {}
}

function heldByAnother(path: string): StartupError {
  const holder = readFileSync(path, "utf8").trim();
  const who = holder ? `process ${holder}` : "another process";
  const what = `${path} is held by ${who}: stop that one, or name another --data directory`;
  return new StartupError("data_locked", what);
}

/** Says why `flock` failed where no other process holds the lock. */
export function notLockable(path: string, errno: number): StartupError {
  const known = Object.entries(constants.errno).find(([, number]) => number === errno);
  const code = known?.[0] ?? `error ${errno}`;
  const advice = adviceOnCode(code) ?? "name another --data directory";
  return new StartupError("data_unreadable", `${path} cannot be locked (${code}): ${advice}`);
}
