/** Many keys expire within a short time, none of them early (guarantee 11). */
import { expect, test } from "bun:test";
import { type Client, createClient, type Operation } from "../../../src/client";
import { bulkKey } from "../harness/bulk";
import { STEADY_LEADER, withCluster } from "../harness/cluster";
import { pause } from "../harness/deadline";
import { residentBytes } from "../harness/footprint";
import type { NodeProcess } from "../harness/node-process";
import { sized } from "../harness/size";
import { isTimed } from "../harness/timing";

const KEYS = sized(50_000, 1_000_000);
/** The deadlines are spread evenly over this time. */
const WINDOW_MS = sized(3_000, 60_000);
/** The keys of a group are written in one transaction. */
const GROUP_KEYS = 125;
const GROUPS = KEYS / GROUP_KEYS;
const WRITERS = 8;
const VALUE = "x".repeat(32);
const TIMEOUT_MS = 60_000;
const TEST_MS_MAX = sized(180_000, 600_000);

/** Sends one transaction for each group. `prepare` is called just before it is sent. */
async function writeGroups(
  client: Client,
  prepare: (group: number) => (key: string) => Operation,
): Promise<void> {
  let next = 0;
  const write = async () => {
    while (next < GROUPS) {
      const group = next++;
      const keys = Array.from({ length: GROUP_KEYS }, (_, at) => bulkKey(group * GROUP_KEYS + at));
      await client.txn({ then: keys.map(prepare(group)) });
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

/** Watches the deletes of all keys, and returns how long after its deadline each one arrived. */
async function watchDelays(client: Client, from: number, deadlinesMs: readonly number[]) {
  const delaysMs: number[] = [];
  for await (const { events } of client.watch({ prefix: "bulk/", from })) {
    const nowMs = performance.now();
    for (const { key } of events.filter(({ type }) => type === "delete")) {
      const group = Math.floor(Number(key.slice("bulk/".length)) / GROUP_KEYS);
      delaysMs.push(nowMs - deadlinesMs[group]);
    }
    if (delaysMs.length >= KEYS) break;
  }
  return delaysMs;
}

test(
  `${KEYS} keys expire within ${WINDOW_MS / 1000} s without an election`,
  () =>
    withCluster({ flags: STEADY_LEADER }, async (cluster) => {
      const leader = await cluster.leader();
      const { term } = await cluster.status(leader);
      const endpoints = [`127.0.0.1:${leader.apiPort}`];
      const client = createClient({ endpoints, timeoutMs: TIMEOUT_MS });
      const emptyBytes = cluster.nodes.map(residentBytes);
      const startMs = performance.now();
      await writeGroups(client, () => (key) => ({ set: key, value: VALUE, ttl: "1h" }));
      const loadMs = performance.now() - startMs;
      await cluster.caughtUp();
      const keyBytes = cluster.nodes.map((node, at) =>
        Math.round((residentBytes(node) - emptyBytes[at]) / KEYS),
      );

      // The touches take about as long as the sets, and should end before the first key is due.
      const firstMs = performance.now() + 1.25 * loadMs + 1_000;
      const deadlinesMs: number[] = [];
      const { revision } = await client.page({ prefix: "bulk/", limit: 1 });
      const watching = watchDelays(client, revision + 1, deadlinesMs);
      await writeGroups(client, (group) => {
        const nowMs = performance.now();
        const ttlMs = Math.max(1, Math.round(firstMs + (group * WINDOW_MS) / GROUPS - nowMs));
        deadlinesMs[group] = nowMs + ttlMs;
        return (key) => ({ touch: key, ttl: `${ttlMs}ms` });
      });

      let slowestWriteMs = 0;
      let isOver = false;
      const writing = (async () => {
        for (; !isOver; await pause(20)) {
          const sentMs = performance.now();
          await client.set("other", 1);
          slowestWriteMs = Math.max(slowestWriteMs, performance.now() - sentMs);
        }
      })();
      const delaysMs = await watching.finally(() => {
        isOver = true;
      });
      await writing;

      const sorted = Float64Array.from(delaysMs).sort();
      const [least, median, worst] = [0, sorted.length >> 1, -1].map((at) => sorted.at(at));
      console.log(
        `${KEYS} keys set in ${(loadMs / 1_000).toFixed(1)} s; resident bytes per key with a ` +
          `${VALUE.length}-byte value: ${keyBytes.join(", ")}; ${delaysMs.length} deletes ` +
          `reached a watcher late by ${median.toFixed(0)} ms (median), ` +
          `${worst.toFixed(0)} ms (worst), ` +
          `${delaysMs.at(-1).toFixed(0)} ms (last); ` +
          `slowest other write ${slowestWriteMs.toFixed(0)} ms`,
      );
      // The log counts whole milliseconds.
      expect(least).toBeGreaterThan(-1);
      expect(delaysMs).toHaveLength(KEYS);
      for (const node of cluster.nodes) {
        const local = createClient({ endpoints: [`127.0.0.1:${node.apiPort}`] });
        expect((await local.page({ prefix: "bulk/" })).items).toEqual([]);
        if (isTimed) expect((await cluster.status(node)).term).toBe(term);
      }
    }),
  TEST_MS_MAX,
);

test("a key outlasts its TTL across a failover, and is deleted at one revision on all nodes", () =>
  withCluster({}, async (cluster) => {
    const ttlMs = 4_000;
    const clientOf = (nodes: readonly NodeProcess[]) =>
      createClient({
        endpoints: nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`),
        timeoutMs: TIMEOUT_MS,
      });
    const sentMs = performance.now();
    const { revision } = await clientOf(cluster.nodes).set("key", 1, { ttlMs });
    const deleteOn = async (node: NodeProcess) => {
      for await (const { events } of clientOf([node]).watch({ key: "key", from: revision + 1 })) {
        // The log counts whole milliseconds.
        expect(performance.now() - sentMs).toBeGreaterThan(ttlMs - 1);
        return events;
      }
    };
    const [, first, ...others] = await Promise.all([
      cluster.failOver(),
      ...cluster.nodes.map(deleteOn),
    ]);
    expect(first).toMatchObject([{ type: "delete", key: "key" }]);
    expect(others).toEqual([first, first]);
  }));
