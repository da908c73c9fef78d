/** Reads CPU and memory usage from the kernel, in the same way for every peer. */
import { readFileSync } from "node:fs";

/** Clock ticks per second in `/proc/PID/stat` (`CLK_TCK`). */
const TICKS_PER_SECOND = 100;
/** `utime`, `stime`, `cutime` and `cstime`, counted from the field after the name. */
const TIME_FIELDS = [11, 12, 13, 14];
const KIB = 1024;

/**
 * Parses the user and system CPU time of all threads from `/proc/PID/stat`. It includes children
 * that have exited, because Redis forks to rewrite its log.
 */
export function parseCpuSeconds(stat: string): number {
  // The process name can contain spaces, so count fields after its closing parenthesis.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const ticks = TIME_FIELDS.reduce((sum, at) => sum + Number(fields[at]), 0);
  if (!Number.isFinite(ticks)) throw new Error(`no times in: ${stat}`);
  return ticks / TICKS_PER_SECOND;
}

/** Parses a size such as `VmRSS` from `/proc/PID/status`. */
export function parseStatusBytes(status: string, name: string): number {
  const [, kib] = new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status) ?? [];
  if (kib === undefined) throw new Error(`no ${name} in: ${status}`);
  return Number(kib) * KIB;
}

/** Returns the CPU time that the processes have used. Throws if one is not running. */
export const readCpuSeconds = (pids: readonly number[]): number =>
  pids.reduce((sum, pid) => sum + parseCpuSeconds(readFileSync(`/proc/${pid}/stat`, "utf8")), 0);

/** Returns a process's resident memory (`VmRSS`) or its peak (`VmHWM`). */
export const readMemoryMiB = (pid: number, name: "VmRSS" | "VmHWM"): number =>
  parseStatusBytes(readFileSync(`/proc/${pid}/status`, "utf8"), name) / KIB ** 2;

const QUIET_WINDOW_MS = 50;
/** Idle processes use at most one clock tick in a window. */
const QUIET_CPU_SECONDS = 1.5 / TICKS_PER_SECOND;
const QUIET_WINDOWS_MAX = 20;

/**
 * Waits for background work, such as a snapshot, so that it does not slow down the next system.
 * Returns the last reading of `cpuSeconds`.
 */
export async function waitUntilIdle(cpuSeconds: () => number): Promise<number> {
  let latest = cpuSeconds();
  for (let windows = 0; windows < QUIET_WINDOWS_MAX; windows++) {
    const previous = latest;
    await Bun.sleep(QUIET_WINDOW_MS);
    latest = cpuSeconds();
    if (latest - previous < QUIET_CPU_SECONDS) break;
  }
  return latest;
}
