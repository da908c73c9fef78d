/** Finds the memory limit of this process, and warns or collects garbage when it is near. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { dirname, join } from "node:path";
import { formatBytes } from "../base/wording";

/** Returns the contents of a file, or null if it cannot be read. */
export type ReadText = (path: string) => string | null;

function readText(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch {
    // Other systems, and controllers that are not enabled, have no such file.
    return null;
  }
}

/** Returns the lowest limit of the machine, the process and its control groups, in bytes. */
export function detectMemoryLimit(read: ReadText = readText, machineBytes = totalmem()): number {
  const processLimits = readProcessLimits(read).map(({ bytes }) => bytes);
  const groupLimits = controlGroupFiles(read("/proc/self/cgroup") ?? "").map((path) => {
    const text = read(path) ?? "";
    return path.endsWith(STATISTICS) ? /^hierarchical_memory_limit (\d+)/m.exec(text)?.[1] : text;
  });
  // "max" and missing files are not positive numbers.
  const limits = [...processLimits, ...groupLimits].map(Number).filter((bytes) => bytes > 0);
  return Math.min(machineBytes, ...limits);
}

const readProcessLimits = (read: ReadText): readonly { flag: string; bytes: number }[] =>
  [...(read("/proc/self/limits") ?? "").matchAll(/^Max (data size|address space) +(\d+)/gm)].map(
    ([, name, bytes]) => ({ flag: name === "data size" ? "-d" : "-v", bytes: Number(bytes) }),
  );

/**
 * Describes the process's `ulimit -d` and `-v`, or returns null if it has neither. They count
 * address space that the runtime reserves and never uses, so no quota can keep a node within them.
 */
export function describeAddressSpaceLimit(read: ReadText = readText): string | null {
  const limits = readProcessLimits(read).map(({ bytes, flag }) => `ulimit ${flag} ${bytes / 1024}`);
  if (limits.length === 0) return null;
  return (
    `the address space of this process is limited (${limits.join(", ")}), and the runtime ` +
    "reserves several GiB of it: remove that limit, and limit memory with a control group"
  );
}

/** In version 1, only this file shows the limit of an ancestor that a container cannot see. */
const STATISTICS = "memory.stat";

/**
 * Lists the limit files of the process's groups and their ancestors. In a container, the root of
 * the mounted hierarchy is the container's own group.
 */
function controlGroupFiles(membership: string): readonly string[] {
  const files: string[] = [];
  for (const [, controllers = "", path = "/"] of membership.matchAll(/^\d+:([^:]*):(\/.*)$/gm)) {
    const isVersion1 = controllers.split(",").includes("memory");
    if (!isVersion1 && controllers !== "") continue;
    const root = isVersion1 ? "/sys/fs/cgroup/memory" : "/sys/fs/cgroup";
    const names = isVersion1
      ? ["memory.limit_in_bytes", STATISTICS]
      : ["memory.max", "memory.high"];
    for (let group = path; ; group = dirname(group)) {
      files.push(...names.map((name) => join(root, group, name)));
      if (group === "/") break;
    }
  }
  return files;
}

/** Returns the resident memory of this process, or null if it cannot be read right now. */
export function readResidentBytes(): number | null {
  try {
    return process.memoryUsage.rss();
  } catch {
    // On Linux this opens a file, which fails while clients hold all file descriptors.
    return null;
  }
}

/** Loading warns above this share of the limit. The rest must last until the next check. */
const WARN_FROM_SHARE = 0.8;
/** Reading the resident memory costs more than a small step of loading. */
const LOADING_CHECK_MS = 1;

/**
 * Returns a function to call at each step of loading data, which blocks timers. It warns once if
 * the process nears `limitBytes`, because the kernel would kill it without a message.
 */
export function createLoadingCheck(
  warn: (message: string) => void,
  limitBytes: number = detectMemoryLimit(),
): () => void {
  let dueMs = 0;
  return () => {
    const nowMs = performance.now();
    if (nowMs < dueMs) return;
    dueMs = nowMs + LOADING_CHECK_MS;
    const residentBytes = readResidentBytes() ?? 0;
    if (residentBytes < WARN_FROM_SHARE * limitBytes) return;
    dueMs = Number.POSITIVE_INFINITY;
    warn(
      `the data may not fit into memory: this process uses ${formatBytes(residentBytes)} of its ` +
        `limit of ${formatBytes(limitBytes)} while loading; if it is killed, raise the limit or ` +
        "use a larger machine, and run the same command again",
    );
  };
}

/** Garbage is collected early above this share of the limit. */
const COLLECT_FROM_SHARE = 0.7;
/** The growth between two early collections, as a share of the limit. */
const COLLECT_EVERY_SHARE = 0.04;
/** An upper estimate of the allocation rate. It determines how soon to check again. */
const ALLOCATED_BYTES_PER_MS = 2 * 1024 * 1024;
const CHECK_MS_MIN = 10;
const CHECK_MS_MAX = 1000;

/**
 * Collects garbage when the process nears `limitBytes`. The runtime would let the heap double
 * first, and the kernel would kill a process whose live data fits easily.
 */
export function collectGarbageNear(limitBytes: number): void {
  let lowestBytes = 0;
  const check = () => {
    const residentBytes = readResidentBytes() ?? 0;
    lowestBytes = Math.min(lowestBytes, residentBytes);
    const dueBytes = Math.max(
      COLLECT_FROM_SHARE * limitBytes,
      lowestBytes + COLLECT_EVERY_SHARE * limitBytes,
    );
    if (residentBytes >= dueBytes) {
      Bun.gc(true);
      lowestBytes = readResidentBytes() ?? 0;
    }
    const delayMs = (dueBytes - residentBytes) / ALLOCATED_BYTES_PER_MS;
    setTimeout(check, Math.min(Math.max(delayMs, CHECK_MS_MIN), CHECK_MS_MAX)).unref();
  };
  check();
}

/** A bulk command collects garbage after it has processed this much data. */
const BULK_STEP_BYTES = 4 * 1024 * 1024;
/** Below this resident memory, a collection would cost more time than it is worth. */
const BULK_COLLECT_FROM_BYTES = 128 * 1024 * 1024;
/** The growth of the resident memory between two full collections. */
const BULK_FULL_GROWTH = 1.12;

/**
 * Returns a function to call with the size of each piece of data that a bulk command has processed.
 * Beside a large input, the runtime would let the garbage grow to twice the input's size. Minor
 * collections are cheap, but miss what has waited for a response.
 */
export function createCollector(): (bytes: number) => void {
  let processedBytes = 0;
  let afterFullBytes = 0;
  return (bytes) => {
    processedBytes += bytes;
    if (processedBytes < BULK_STEP_BYTES) return;
    processedBytes = 0;
    const residentBytes = readResidentBytes() ?? 0;
    if (residentBytes < BULK_COLLECT_FROM_BYTES) return;
    const isFull = residentBytes > BULK_FULL_GROWTH * afterFullBytes;
    Bun.gc(isFull);
    if (isFull) afterFullBytes = readResidentBytes() ?? 0;
  };
}
