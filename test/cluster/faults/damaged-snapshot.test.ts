/** A node detects, reports and recovers from corrupt snapshots (guarantees 4 and 5). */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { collectItems, writeBulk } from "../harness/bulk";
import { type Cluster, withCluster } from "../harness/cluster";
import type { NodeProcess } from "../harness/node-process";

const KEYS = 500;
/** Large enough that each round fills a segment that can be deleted. */
const VALUE_BYTES = 3_000;
const SNAPSHOTS = 3;
const STOPPED_BY_A_FAULT = 1;

/** Newest first. */
const snapshotsOf = (node: NodeProcess) =>
  readdirSync(node.options.dataDirectory)
    .filter((name) => /^snapshot-.*\.balsa$/.test(name))
    .sort()
    .reverse()
    .map((name) => node.dataPath(name));

function flipBit(path: string, part = 0.5): void {
  const bytes = readFileSync(path);
  const at = Math.floor(bytes.length * part);
  bytes[at] = (bytes[at] ?? 0) ^ 1;
  writeFileSync(path, bytes);
}

/** Creates several snapshots with different data, and log entries after the last one. */
async function fill(cluster: Cluster): Promise<void> {
  const write = () => writeBulk(cluster, { writes: KEYS, keys: KEYS, valueBytes: VALUE_BYTES });
  await write();
  for (let round = 0; round < SNAPSHOTS; round++) {
    const snapshots = cluster.running.map((node) =>
      cluster.withClient(node, (client) => client.snapshot()),
    );
    // The log moves to a new segment. The older snapshot needs the previous segment.
    await write();
    for (const reply of await Promise.all(snapshots)) expect(reply.ok).toBe(true);
  }
}

const linesSince = (node: NodeProcess, before: string) => node.log().slice(before.length);

/** These tests use a single node, so no peer can supply the lost data. */
for (const [where, part] of [
  ["the head", 0],
  ["the middle", 0.5],
  ["the end", 0.99999],
] as const) {
  test(`a bit flip in ${where} of a snapshot is logged, and the older one used`, () =>
    withCluster({ size: 1 }, async (cluster) => {
      const node = cluster.node(1);
      await fill(cluster);
      const held = await collectItems(cluster, node);
      const before = node.log();
      await node.kill();
      const [newest, older] = snapshotsOf(node);
      if (!newest || !older) throw new Error("two snapshots are kept");
      flipBit(newest, part);

      node.start();
      await cluster.writable();
      const logged = linesSince(node, before);
      expect(logged).toMatch(new RegExp(` warn .*${newest}.*damaged`));
      expect(logged).toContain(` snapshot=${Number(older.match(/snapshot-(\d+)/)?.[1])} `);
      const now = await collectItems(cluster, node);
      expect(now.filter(({ key }) => key !== "probe")).toEqual(
        held.filter(({ key }) => key !== "probe"),
      );

      // The node works normally: it takes the next snapshot and loads it after a restart.
      expect((await cluster.withClient(node, (client) => client.snapshot())).ok).toBe(true);
      const settled = await collectItems(cluster, node);
      await node.kill();
      node.start();
      await cluster.leader();
      expect(await collectItems(cluster, node)).toEqual(settled);
    }));
}

test("a node with two damaged snapshots names them and exits with code 1", () =>
  withCluster({}, async (cluster) => {
    await fill(cluster);
    const [node] = cluster.others(await cluster.leader());
    if (!node) throw new Error("a cluster of one");
    await node.kill();
    const before = node.log();
    const paths = snapshotsOf(node);
    expect(paths).toHaveLength(2);
    for (const path of paths) flipBit(path);

    for (let start = 0; start < 2; start++) {
      node.start();
      expect(await node.exitCode(EVENT_MS_MAX)).toBe(STOPPED_BY_A_FAULT);
    }
    // Each start logs the error, and repeats it for scripts.
    const lines = linesSince(node, before).trimEnd().split("\n");
    const eachStart = [expect.stringContaining(" error "), expect.stringMatching(/^balsa: /)];
    expect(lines).toEqual([...eachStart, ...eachStart]);
    for (const line of lines) {
      expect(line).toContain("snapshot_corrupted");
      for (const path of paths) expect(line).toContain(path);
    }
    // The files are left unchanged for inspection.
    expect(snapshotsOf(node)).toEqual(paths);
    await cluster.writable();
  }));
