/**
 * Kills a node just before a disk operation, using strace's fault injection because the product has
 * no such hooks. The interrupted call is not executed.
 */
import { existsSync, readFileSync } from "node:fs";

/** The system calls that a node uses on its files. */
export type DiskCall = "pwrite64" | "fdatasync" | "rename" | "fsync" | "unlink";

/** Returns a wrapper that kills the node when one of its threads makes its `nth` `call`. */
export const killingAt = (call: DiskCall, nth: number, tracePath: string): readonly string[] => [
  ...["strace", "-D", "-f", "-y", "-s", "200", "-o", tracePath],
  ...["-e", "trace=pwrite64,fdatasync,rename,fsync,unlink"],
  ...["-e", `inject=${call}:signal=KILL:when=${nth}`],
];

const CALL = /^\d+ +(pwrite64|fdatasync|rename|fsync|unlink)\((.*)$/;

/** Classifies a system call by the name of its file. */
function subjectOf(text: string): string {
  if (/snapshot-\d+-\d+\.balsa\.received\.tmp/.test(text)) return "incoming snapshot";
  if (/snapshot-\d+-\d+\.balsa\.tmp/.test(text)) return "growing snapshot";
  if (/snapshot-\d+-\d+\.balsa/.test(text)) return "snapshot";
  if (/log-\d+-\d+\.balsa/.test(text)) return "log";
  if (/\.balsa/.test(text)) return "other file";
  return "directory";
}

/** Returns a killed node's disk operations, such as `fsync directory`. The last did not run. */
export function diskOperations(tracePath: string): readonly string[] {
  const text = existsSync(tracePath) ? readFileSync(tracePath, "utf8") : "";
  return text.split("\n").flatMap((line) => {
    const [, call, rest] = CALL.exec(line) ?? [];
    return call === undefined || rest === undefined ? [] : [`${call} ${subjectOf(rest)}`];
  });
}

/** Returns the operation at which a node was killed, and the preceding one. */
export function lastDiskOperations(tracePath: string): {
  readonly last: string;
  readonly before: string;
} {
  const operations = diskOperations(tracePath);
  return { last: operations.at(-1) ?? "nothing", before: operations.at(-2) ?? "nothing" };
}
