/** Snapshots keep a node's disk and memory usage bounded. */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { bulkKey, sameContents, writeBulk } from "../harness/bulk";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { type DirectorySize, largestDirectory, residentBytes } from "../harness/footprint";
import { sized } from "../harness/size";

const MiB = 1024 * 1024;
const SEGMENT_BYTES = 16 * MiB;
const KEYS = 1_000;
const HISTORY_MIB = 2;
const flags = ["--snapshot-entries", "2000", "--history-bytes", `${HISTORY_MIB}MiB`];

/** The size limit of a data directory, given the size of the live data and its history. */
const directoryBytesMax = (valueBytes: number) =>
  4 * (KEYS * (bulkKey(0).length + valueBytes) + HISTORY_MIB * MiB) + 3 * SEGMENT_BYTES;

/** The size of the cache of recent log entries. The heap also retains freed memory. */
const CACHE_MIB = 8;
const HEAP_MIB = 88;

function expectWithin({ bytes, files }: DirectorySize, bytesMax: number): void {
  console.log(
    `directory at most ${(bytes / MiB).toFixed(1)} of ${(bytesMax / MiB).toFixed(1)} MiB`,
  );
  if (bytes > bytesMax) console.log(files.join("\n"));
  expect(bytes).toBeLessThan(bytesMax);
}

const memory = (cluster: Cluster) =>
  Math.max(...cluster.nodes.map((node) => residentBytes(node) / MiB));

/** Checks that every node has truncated its log. */
const allCut = (cluster: Cluster, entries: number) =>
  eventually("every log to be cut", EVENT_MS_MAX, async () => {
    const pages = await Promise.all(
      cluster.nodes.map((node) => cluster.withClient(node, (client) => client.log(""))),
    );
    const isCut = pages.every((page) => page.ok && (page.body.items[0]?.index ?? 0) > entries);
    return isCut ? true : null;
  });

test("disk and memory usage stay flat over ten times as many 256-byte writes", () =>
  withCluster({ flags }, async (cluster) => {
    const valueBytes = 256;
    // The heap size stabilizes after about 100,000 writes.
    const writes = sized(20_000, 1_000_000);
    let warm = 0;
    const largest = await largestDirectory(cluster, async () => {
      await writeBulk(cluster, { writes: writes / 10, keys: KEYS, valueBytes });
      warm = memory(cluster);
      await writeBulk(cluster, { writes, keys: KEYS, valueBytes });
    });
    const full = memory(cluster);
    console.log(`memory ${warm.toFixed(0)} MiB after a tenth, ${full.toFixed(0)} MiB at the end`);
    expectWithin(largest, directoryBytesMax(valueBytes));
    expect(full).toBeLessThan(warm + CACHE_MIB + HEAP_MIB);
    await allCut(cluster, writes / 2);
    await cluster.caughtUp();
    expect((await sameContents(cluster)).keys).toBeGreaterThanOrEqual(KEYS);
  }));

test("10 KiB values need at most four times their size plus three segments", () =>
  withCluster({ flags }, async (cluster) => {
    const valueBytes = 10 * 1024;
    const writes = sized(8_000, 200_000);
    await writeBulk(cluster, { writes: KEYS, keys: KEYS, valueBytes });
    const largest = await largestDirectory(cluster, () =>
      writeBulk(cluster, { writes, keys: KEYS, valueBytes }),
    );
    expectWithin(largest, directoryBytesMax(valueBytes));
    await allCut(cluster, writes / 2);
    await cluster.caughtUp();
    await sameContents(cluster);
  }));
