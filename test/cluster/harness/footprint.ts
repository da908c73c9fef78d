/** Monitors the disk and memory usage of nodes. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "./cluster";
import { pause } from "./deadline";
import type { NodeProcess } from "./node-process";

/** The unit of `blocks` in `stat`, regardless of the file system's block size. */
const STAT_BLOCK_BYTES = 512;
const POLL_INTERVAL_MS = 10;

/** Returns the allocated size of each file. Files that are deleted meanwhile do not count. */
const allocatedFiles = (directory: string) =>
  readdirSync(directory).map((name) => {
    const blocks = statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0;
    return { name, bytes: blocks * STAT_BLOCK_BYTES };
  });

/** Resident memory of a running node. */
export function residentBytes({ pid }: NodeProcess): number {
  const { stdout } = Bun.spawnSync(["ps", "-o", "rss=", "-p", String(pid)]);
  return Number(stdout.toString()) * 1024;
}

/** The peak size of a data directory. */
export interface DirectorySize {
  readonly bytes: number;
  /** The files at the peak, for failure reports. */
  readonly files: readonly string[];
}

/** Returns the peak size of any node's data directory while `scenario` runs. */
export async function largestDirectory(
  cluster: Cluster,
  scenario: () => Promise<void>,
): Promise<DirectorySize> {
  let largest: DirectorySize = { bytes: 0, files: [] };
  let isOver = false;
  const watch = async () => {
    while (!isOver) {
      for (const { options } of cluster.nodes) {
        const files = allocatedFiles(options.dataDirectory);
        const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
        if (bytes <= largest.bytes) continue;
        largest = { bytes, files: files.map(({ name, bytes }) => `${name} ${bytes}`) };
      }
      await pause(POLL_INTERVAL_MS);
    }
  };
  const watching = watch();
  try {
    await scenario();
  } finally {
    isOver = true;
    await watching;
  }
  return largest;
}
