/**
 * Locks a directory exclusively with `flock(2)` on a file in it.
 *
 * The kernel releases the lock when the process exits for any reason, so stale locks and reused
 * process IDs are not a problem. Unlike an abstract socket, it works across containers that share a
 * volume, and on both Linux and macOS.
 */
import { closeSync, ftruncateSync, openSync, readFileSync, writeSync } from "node:fs";
import { constants } from "node:os";
import { StartupError } from "../model/errors";
import { adviceForCode } from "../store/directory/data-files";
import { cLibrary } from "./libc";
import { describeAddressSpaceLimit } from "./memory";

const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;

export interface DirectoryLock {
  release(): void;
}

/** Throws `StartupError` on Windows, which has no `flock`. Call it before creating any file. */
export function checkLockSupport(): void {
  if (process.platform !== "win32") return;
  throw new StartupError(
    "data_unreadable",
    "a data directory cannot be locked on Windows, so run this in WSL, " +
      "the Windows Subsystem for Linux",
  );
}

/**
 * Acquires the lock at `path`. Throws `StartupError` with `data_locked` if another process holds
 * it, or with `data_unreadable` if locking is unsupported. Errors from opening the file propagate.
 */
export function lockDirectory(path: string, { isReadOnly } = { isReadOnly: false }): DirectoryLock {
  const library = cLibrary();
  if (library === null) {
    // Calls into C need the compiler, which the runtime turns off if it lacks address space.
    const limit = describeAddressSpaceLimit();
    if (limit !== null) throw new StartupError("bad_flag", limit);
    throw new StartupError("data_unreadable", "cannot load a C library that provides flock");
  }
  const descriptor = openSync(path, isReadOnly ? "r" : "a+");
  if (library.flock(descriptor, (isReadOnly ? LOCK_SH : LOCK_EX) | LOCK_NB) !== 0) {
    const errno = library.errno();
    closeSync(descriptor);
    throw errno === constants.errno.EWOULDBLOCK ? alreadyLocked(path) : notLockable(path, errno);
  }
  if (!isReadOnly) writeOwnerPid(descriptor);
  return { release: () => closeSync(descriptor) };
}

/** Writes the process ID for diagnostics. The lock does not need it, so errors are ignored. */
function writeOwnerPid(descriptor: number): void {
  try {
    ftruncateSync(descriptor);
    writeSync(descriptor, `${process.pid}\n`);
  } catch {}
}

function alreadyLocked(path: string): StartupError {
  const holder = readFileSync(path, "utf8").trim();
  const who = holder ? `process ${holder}` : "another process";
  const message = `${path} is locked by ${who}: stop that process, or use another --data directory`;
  return new StartupError("data_locked", message);
}

/** Creates the error for a `flock` failure other than contention. */
export function notLockable(path: string, errno: number): StartupError {
  const known = Object.entries(constants.errno).find(([, number]) => number === errno);
  const code = known?.[0] ?? `error ${errno}`;
  const advice = adviceForCode(code) ?? "use another --data directory";
  return new StartupError("data_unreadable", `${path} cannot be locked (${code}): ${advice}`);
}
