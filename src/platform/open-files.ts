/**
 * The open files that the system grants this process. Connections of clients use them up, too, so
 * that some are kept back: a log segment or a snapshot can then always be opened.
 */
import { ptr } from "bun:ffi";
import { closeSync, openSync } from "node:fs";
import { cLibrary } from "./libc";

/** What is used of a report on this process. */
interface ProcessReport {
  readonly userLimits?: { readonly open_files?: { readonly hard?: number | "unlimited" } };
}

/** `ulimit -Hn`: no process may have more. */
const filesMax = readFilesMax();
/** Numbers of open files from here on are for the node's own files alone. */
export const connectionFilesMax = filesMax - Math.max(16, Math.floor(filesMax / 8));
/** The number of this limit; macOS has another. */
const RLIMIT_NOFILE = process.platform === "linux" ? 7 : 8;

/** How long the node stands still at most until the system has a file for it. **Units**: ms. */
const WAIT_MS = 2_000;

let areKeptBack = false;

/** Keeps files back from now on: a connection that comes in finds no more. */
export function keepFilesBack(): void {
  areKeptBack = true;
  limitFilesTo(connectionFilesMax);
}

/** Does `work`, which opens a file of the node, with those kept back where there is no other. */
export function withOwnFiles<Result>(work: () => Result): Result {
  const endMs = performance.now() + WAIT_MS;
  for (;;) {
    try {
      return work();
    } catch (error) {
      const code = codeOf(error);
      if (code === "EMFILE") return withAllFiles(work);
      // The whole system has none: others may soon close some.
      if (code !== "ENFILE" || performance.now() > endMs) throw error;
      Bun.sleepSync(10);
    }
  }
}

/** The system's code, which an error in words for people has in its cause. */
function codeOf(error: unknown): unknown {
  if (!(error instanceof Error)) return null;
  return "code" in error ? error.code : codeOf(error.cause);
}

/** Whether connections have used up nearly all the open files that they may have. */
export function isShortOfFiles(): boolean {
  try {
    // The system gives the lowest number that is free: all below it are in use. Unlike /dev/null,
    // the root is there in every container.
    const next = openSync("/", "r");
    closeSync(next);
    return next > connectionFilesMax * (7 / 8);
  } catch (error) {
    return /^E[MN]FILE$/.test(`${codeOf(error)}`);
  }
}

/** Does `work` with those kept back among the free ones. */
export function withAllFiles<Result>(work: () => Result): Result {
  if (!areKeptBack) return work();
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
