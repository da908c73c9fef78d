/** Tests manual snapshots with `POST /v1/snapshot`. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { sameContents, writeBulk } from "../harness/bulk";
import { Cluster, withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import { foundedWith } from "../harness/founding-data";
import type { NodeProcess } from "../harness/node-process";
import { mayMount, resizeDisk, withSmallDisks } from "../harness/small-disks";
import { BUSY_MACHINE_FLAGS, isTimed } from "../harness/timing";

const STOP_MS_MAX = 5_000;
/** Large enough that each round fills a segment that can be deleted. */
const ROUND = { writes: 500, keys: 500, valueBytes: 3_000 };

const take = async (cluster: Cluster, node: NodeProcess) => {
  const reply = await cluster.withClient(node, (client) => client.snapshot());
  if (!reply.ok) throw new Error(`node ${node.id}: ${reply.code} ${reply.detail}`);
  return reply.body;
};

/** A sample of `/metrics` without labels. */
async function metric(node: NodeProcess, name: string): Promise<number> {
  const text = await (await fetch(`http://127.0.0.1:${node.apiPort}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\d+)$`, "m").exec(text)?.[1]);
}

const temporaryFiles = (node: NodeProcess) =>
  readdirSync(node.options.dataDirectory).filter((name) => name.endsWith(".tmp"));

test("a repeated snapshot request returns the same snapshot if nothing changed", () =>
  withCluster({ flags: BUSY_MACHINE_FLAGS }, async (cluster) => {
    await writeBulk(cluster, ROUND);
    await cluster.caughtUp();
    for (const node of cluster.nodes) {
      const first = await take(cluster, node);
      const { applied_index, term } = await cluster.self(node);
      expect(first).toMatchObject({ node: node.id, index: applied_index, term });
      expect(await take(cluster, node)).toEqual(first);
      expect((await cluster.self(node)).snapshot_index).toBe(first.index);
      expect(await metric(node, "balsa_snapshot_index")).toBe(first.index);
      const digits = (value: number) => String(value).padStart(16, "0");
      const name = `snapshot-${digits(first.index)}-${digits(first.term)}.balsa`;
      expect(statSync(node.dataPath(name)).size).toBe(first.bytes);
    }
  }));

test("concurrent snapshot requests each include the caller's earlier writes", () =>
  withCluster({ flags: BUSY_MACHINE_FLAGS }, async (cluster) => {
    await writeBulk(cluster, ROUND);
    const node = await cluster.leader();
    const ends = await Promise.all(
      Array.from({ length: 20 }, async (_, at) => {
        await pause(at * 3);
        const written = await cluster.withClient(node, (client) => client.set("asked", at));
        const taken = await take(cluster, node);
        return { written: written.ok ? written.body.index : Number.POSITIVE_INFINITY, taken };
      }),
    );
    for (const { taken, written } of ends) expect(taken.index).toBeGreaterThanOrEqual(written);
  }));

test("a node stays ready after log compaction and returns 410 for old entries", () =>
  withCluster({ flags: BUSY_MACHINE_FLAGS }, async (cluster) => {
    for (let round = 0; round < 3; round++) {
      await writeBulk(cluster, ROUND);
      for (const node of cluster.nodes) await take(cluster, node);
    }
    await cluster.caughtUp();
    for (const node of cluster.nodes) {
      await cluster.withClient(node, async (client) => {
        const page = await client.log("");
        const first = page.ok ? Number(page.body.items[0]?.index) : 0;
        expect(first).toBe((await metric(node, "balsa_log_base_index")) + 1);
        expect(first).toBeGreaterThan(ROUND.writes);
        for (const from of [1, first - 1]) {
          const gone = await client.log(`from=${from}`);
          expect(gone).toMatchObject({ status: 410, code: "compacted" });
          expect(!gone.ok && gone.detail).toContain(String(first));
        }
        expect(await client.log(`from=${first}&limit=1`)).toMatchObject({ ok: true });
        expect((await client.isReady()).ok).toBe(true);
      });
    }
    await sameContents(cluster);
  }));

test("a node without a quorum snapshots its applied state, if it has any", () =>
  withCluster({ flags: BUSY_MACHINE_FLAGS }, async (cluster) => {
    const [one, two, three] = cluster.nodes;
    await Promise.all([two?.stop(), three?.stop()]);
    if (!one) throw new Error("a cluster of none");
    expect((await take(cluster, one)).index).toBeGreaterThan(0);

    const blank = new Cluster();
    try {
      const [first] = blank.nodes;
      if (!first) throw new Error("a cluster of none");
      first.start();
      const reply = await eventually("an answer", EVENT_MS_MAX, async () => {
        const response = await blank.withClient(first, (client) => client.snapshot());
        return !response.ok && response.status === null ? null : response;
      });
      expect(reply).toMatchObject({ ok: false, status: 503, code: "no_leader" });
      expect(first.isRunning).toBe(true);
    } finally {
      await blank.dispose();
    }
  }));

test("SIGTERM during a snapshot exits 0 within 5 s and uses no partial file", () =>
  withCluster({ size: 1, ...foundedWith({ keys: 100_000, valueBytes: 100 }) }, async (cluster) => {
    const node = cluster.node(1);
    const request = cluster.withClient(node, (client) => client.snapshot());
    await eventually("a file that grows", EVENT_MS_MAX, () =>
      temporaryFiles(node)[0] ? true : null,
    );
    const startMs = performance.now();
    expect(await node.stop()).toBe(0);
    if (isTimed) expect(performance.now() - startMs).toBeLessThan(STOP_MS_MAX);
    await request;
    node.start();
    await cluster.writable();
    expect(temporaryFiles(node)).toEqual([]);
  }));

test.skipIf(!mayMount)("a snapshot on a full disk returns 507 and leaves no file", () =>
  withSmallDisks(
    { ids: [1, 2, 3], size: "size=128m", flags: BUSY_MACHINE_FLAGS },
    async (cluster) => {
      const value = { writes: 40, keys: 40, valueBytes: 200 * 1024 };
      await writeBulk(cluster, value);
      // Use a follower, because a leader with a full disk rejects all sets and stays the leader.
      const [node = cluster.node(1)] = cluster.others(await cluster.leader());
      // Fill the disk, so that a snapshot does not fit and the log soon runs out of space.
      const ballast = join(node.options.dataDirectory, "ballast");
      const filled = Bun.spawnSync(["dd", "if=/dev/zero", `of=${ballast}`, "bs=64k"]);
      expect(filled.exitCode).not.toBe(0);
      expect(existsSync(ballast)).toBe(true);

      // Snapshots can use the reserve, but it only suffices for the first one.
      const ends = [];
      for (let round = 0; round < 4; round++) {
        ends.push(await cluster.withClient(node, (client) => client.snapshot()));
        await writeBulk(cluster, { ...value, nodes: cluster.others(node) });
      }
      expect(ends.at(-1)).toMatchObject({ status: 507, code: "out_of_space" });
      expect(temporaryFiles(node).filter((name) => name.startsWith("snapshot"))).toEqual([]);
      expect(node.isRunning).toBe(true);
      await cluster.writable(cluster.others(node));
      const stale = await cluster.withClient(node, (client) =>
        client.get("probe", { stale: true }),
      );
      expect(stale.ok).toBe(true);

      expect(resizeDisk(node, "size=256m")).toBe(true);
      await cluster.catchesUp(node, 30_000);
      expect((await cluster.withClient(node, (client) => client.snapshot())).ok).toBe(true);
      await cluster.caughtUp();
      await sameContents(cluster);
    },
  ),
);
