/** Reads CPU and memory usage from the kernel, in the same way for every peer. */
import { readFileSync } from "node:fs";

/** Totals over all processes of a peer. */
export interface Usage {
  readonly cpuSeconds: number;
  readonly residentBytes: number;
  /** The sum of each process's own peak since it started. */
  readonly peakBytes: number;
}

/** Clock ticks per second in `/proc/PID/stat` (`CLK_TCK`). */
const TICKS_PER_SECOND = 100;
const KIB = 1024;

/** Parses the user and system CPU time of all threads from `/proc/PID/stat`. */
export function parseCpuSeconds(stat: string): number {
  // The process name can contain spaces, so count fields after its closing parenthesis.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [userTicks, systemTicks] = [fields[11], fields[12]].map(Number);
  if (!Number.isFinite(userTicks) || !Number.isFinite(systemTicks)) {
    throw new Error(`no times in: ${stat}`);
  }
  return ((userTicks ?? 0) + (systemTicks ?? 0)) / TICKS_PER_SECOND;
}

/** Parses a size such as `VmRSS` from `/proc/PID/status`. */
export function parseStatusBytes(status: string, name: string): number {
  const [, kib] = new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status) ?? [];
  if (kib === undefined) throw new Error(`no ${name} in: ${status}`);
  return Number(kib) * KIB;
}

/** Returns the usage of one process. Throws if it is not running. */
function readUsage(pid: number): Usage {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return {
    cpuSeconds: parseCpuSeconds(readFileSync(`/proc/${pid}/stat`, "utf8")),
    residentBytes: parseStatusBytes(status, "VmRSS"),
    peakBytes: parseStatusBytes(status, "VmHWM"),
  };
}

export function readTotalUsage(pids: readonly number[]): Usage {
  const usages = pids.map(readUsage);
  const sum = (name: keyof Usage) => usages.reduce((total, usage) => total + usage[name], 0);
  return {
    cpuSeconds: sum("cpuSeconds"),
    residentBytes: sum("residentBytes"),
    peakBytes: sum("peakBytes"),
  };
}

/** Adds the CPU time that the peer used during `run` to its report. */
export async function withCpuTime<Report extends object>(
  usage: () => Usage,
  run: () => Promise<Report>,
): Promise<Report & { readonly cpuSeconds: number }> {
  const before = usage().cpuSeconds;
  const report = await run();
  return { ...report, cpuSeconds: usage().cpuSeconds - before };
}
