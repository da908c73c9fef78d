/** With default flags, a cluster makes progress on slow disks and links, and `why` names them. */
import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { sameContents } from "../harness/bulk";
import type { Cluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import { installsOf } from "../harness/left-behind";
import type { NodeProcess } from "../harness/node-process";
import { type Hardware, withSlowHardware } from "../harness/slow-hardware";

/** Allows for several split votes, each of which costs several syncs. */
const STEP_MS_MAX = 240_000;
const SCENARIO_MS_MAX = 600_000;
const POLL_MS = 250;

interface Condition {
  readonly name: string;
  readonly hardware: Hardware;
  readonly valueBytes: number;
  /** A write cannot be faster than this, which shows that the condition is in effect. */
  readonly writeMsMin: number;
  readonly diagnosis: RegExp;
}

const CONDITIONS: readonly Condition[] = [
  {
    name: "syncs of 5 s",
    hardware: { syncMs: 5_000 },
    valueBytes: 100,
    writeMsMin: 4_900,
    diagnosis: /the disk of this node is slow: syncs take [\d.]+ s/,
  },
  {
    name: "round trips of 1 s",
    hardware: { roundTripMs: 1_000 },
    valueBytes: 100,
    writeMsMin: 900,
    diagnosis: /round trips to node \d are slow: they take (1(\.\d)? s|\d{3,4} ms)/,
  },
  {
    name: "links of 1 Mbit/s",
    hardware: { megabitsPerSecond: 1 },
    valueBytes: 1_000_000,
    writeMsMin: 7_900,
    diagnosis: /the link (to|from) node \d is slow: it carries [01](\.\d+)? Mbit\/s/,
  },
];

const clientOf = (...nodes: readonly NodeProcess[]) =>
  createClient({
    endpoints: nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`),
    timeoutMs: STEP_MS_MAX,
  });

/** Bytes that a snapshot cannot compress. */
const valueFor = (key: string, outputLength: number) =>
  new Uint8Array(createHash("shake256", { outputLength }).update(key).digest());

async function findingsOf({ apiPort }: NodeProcess): Promise<string> {
  const { facts } = await (await fetch(`http://127.0.0.1:${apiPort}/v1/why`)).json();
  return facts.map(({ about, says }) => `${about}: ${says}`).join("\n");
}

async function expectDiagnosis(cluster: Cluster, diagnosis: RegExp): Promise<void> {
  for (const node of cluster.running) {
    await eventually(`the diagnosis of node ${node.id}`, EVENT_MS_MAX, async () => {
      await pause(POLL_MS);
      expect(await findingsOf(node)).toMatch(diagnosis);
    });
  }
}

/** A node keeps the log since its second newest snapshot. */
async function truncateLogs({ running }: Cluster): Promise<void> {
  for (let round = 0; round < 2; round++) {
    await clientOf(...running).set("round", round);
    const snapshot = async (node: NodeProcess) => {
      expect((await clientOf(node).get("round"))?.value).toBe(round);
      await clientOf(node).snapshot();
    };
    await Promise.all(running.map(snapshot));
  }
}

async function measureMs(step: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await step();
  return Math.round(performance.now() - startMs);
}

async function survive(cluster: Cluster, leader: NodeProcess, condition: Condition): Promise<void> {
  const { diagnosis, name, valueBytes, writeMsMin } = condition;
  const client = clientOf(leader, ...cluster.others(leader));
  const write = (key: string) => measureMs(() => client.set(key, valueFor(key, valueBytes)));
  const writeMs = await write("before");
  expect(writeMs).toBeGreaterThan(writeMsMin);
  await client.set("small", true);
  await expectDiagnosis(cluster, diagnosis);

  const { id } = await eventually(
    "a leader",
    STEP_MS_MAX,
    async () => (await client.status()).leader,
  );
  const killed = cluster.node(id);
  await killed.kill();
  const failoverMs = await write("after");
  await expectDiagnosis(cluster, diagnosis);

  await truncateLogs(cluster);
  killed.start();
  const catchUpMs = await measureMs(() => clientOf(killed).get("round"));
  expect(installsOf(killed)).toBe(1);
  await clientOf(killed).set("last", true);
  for (const node of cluster.nodes) {
    for (const key of ["before", "after"]) {
      const item = await clientOf(node).get(key);
      expect([item?.version, item?.value]).toEqual([1, valueFor(key, valueBytes)]);
    }
  }
  await sameContents(cluster);
  console.log(`${name}: ${JSON.stringify({ writeMs, failoverMs, catchUpMs })}`);
}

for (const condition of CONDITIONS) {
  test(
    `a cluster with ${condition.name} survives a leader kill and a catch-up by snapshot`,
    () =>
      withSlowHardware(
        { delaysSyncs: "syncMs" in condition.hardware },
        async (cluster, setHardware) => {
          const leader = await cluster.leader();
          setHardware(condition.hardware);
          await survive(cluster, leader, condition);
        },
      ),
    SCENARIO_MS_MAX,
  );
}
