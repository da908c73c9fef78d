/**
 * Manages the process's file descriptor limit. Some descriptors are reserved, so that client
 * connections cannot prevent the node from opening a log segment or a snapshot.
 */
import { ptr } from "bun:ffi";
import { closeSync, openSync, readdirSync } from "node:fs";
import { cLibrary } from "./libc";

/** The fields of `process.report` that are used here. */
interface ProcessReport {
  readonly userLimits?: { readonly open_files?: { readonly hard?: number | "unlimited" } };
}

/** The hard limit (`ulimit -Hn`). */
const filesMax = readFilesMax();
/** Descriptors from this number up are reserved for the node's own files. */
export const connectionFilesMax = filesMax - Math.max(16, Math.floor(filesMax / 8));
/** The resource number differs between Linux and macOS. */
const RLIMIT_NOFILE = process.platform === "linux" ? 7 : 8;

/** How long the node blocks while the system-wide file table is full. */
const WAIT_MS = 2_000;

let isReserveEnabled = false;

/** Lowers the soft limit, so that incoming connections cannot use the reserved descriptors. */
export function reserveFileDescriptors(): void {
  isReserveEnabled = true;
  limitFilesTo(connectionFilesMax);
}

/** Runs `work`, which opens a file, and retries with the reserved descriptors if necessary. */
export function retryWithReservedFiles<Result>(work: () => Result): Result {
  const endMs = performance.now() + WAIT_MS;
  for (;;) {
    try {
      return work();
    } catch (error) {
      const code = findErrorCode(error);
      if (code === "EMFILE") return withReservedFiles(work);
      // The system-wide table is full. Other processes may close files soon.
      if (code !== "ENFILE" || performance.now() > endMs) throw error;
      Bun.sleepSync(10);
    }
  }
}

/** Returns the system error code of `error` or of its cause. */
function findErrorCode(error: unknown): unknown {
  if (!(error instanceof Error)) return null;
  return "code" in error ? error.code : findErrorCode(error.cause);
}

/** Whether nearly all descriptors that are available to connections are in use. */
export function isShortOfFiles(): boolean {
  try {
    // The system returns the lowest free number, so all lower ones are in use. Unlike /dev/null,
    // the root directory exists in every container.
    const next = openSync("/", "r");
    closeSync(next);
    return next > connectionFilesMax * (7 / 8);
  } catch (error) {
    return /^E[MN]FILE$/.test(`${findErrorCode(error)}`);
  }
}

/** Returns the number of open descriptors, or null if the system does not list them. */
export function countOpenFiles(): number | null {
  try {
    return readdirSync(process.platform === "linux" ? "/proc/self/fd" : "/dev/fd").length;
  } catch (error) {
    // Listing them needs a descriptor too.
    return findErrorCode(error) === "EMFILE" ? connectionFilesMax : null;
  }
}

/** Runs `work` with the reserved descriptors available. */
export function withReservedFiles<Result>(work: () => Result): Result {
  if (!isReserveEnabled) return work();
  limitFilesTo(filesMax);
  try {
    return work();
  } finally {
    limitFilesTo(connectionFilesMax);
  }
}

function limitFilesTo(count: number): void {
  if (filesMax === Number.MAX_SAFE_INTEGER) return;
  const limit = new BigUint64Array([BigInt(count), BigInt(filesMax)]);
  cLibrary()?.setrlimit(RLIMIT_NOFILE, ptr(limit));
}

function readFilesMax(): number {
  const { userLimits }: ProcessReport = process.report.getReport();
  const limit = userLimits?.open_files?.hard;
  return typeof limit === "number" ? limit : Number.MAX_SAFE_INTEGER;
}
