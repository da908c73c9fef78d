/**
 * Native and ordinary nodes form one cluster. In each round, nodes 2 and 3 send each other a
 * snapshot, are killed as leaders, and swap kinds. Node 1 is native and never restarts, so that a
 * leak accumulates in it.
 */
import { expect, test } from "bun:test";
import { type Client, createClient, isClientError } from "../../../src/client";
import { requires } from "../../support/requirements";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { sameContents } from "../harness/bulk";
import { type Cluster, STEADY_LEADER, withCluster } from "../harness/cluster";
import { eventually, pause, within } from "../harness/deadline";
import { EXECUTABLE, kindOf, LAUNCHER } from "../harness/executable";
import { residentBytes } from "../harness/footprint";
import { installsOf, leaveBehind } from "../harness/left-behind";
import { lead } from "../harness/members";
import type { NodeProcess } from "../harness/node-process";

const MIB = 1024 * 1024;
const DURATION_MS_MIN = Number(process.env.BALSA_MIXED_SECONDS ?? 0) * 1000;
/** Each node switches to the other kind and back. */
const ROUNDS_MIN = 2;
/** A short run continues while node 1 warms up. More rounds only make a leak more visible. */
const WARM_UP_ROUNDS_MAX = 16;
const CLIENTS = 6;
/** A turn has five writes, so the load stays below 300 writes a second. */
const TURN_MS_MIN = 100;
/** The turns of all clients in each round while node 1 leads. */
const STEADY_TURNS = 300;
const KEYS_PER_CLIENT = 20;
const TTL_MS = 2_000;
/** An election can change which node sends a snapshot. */
const INSTALL_TRIES_MAX = 5;
const SAMPLE_INTERVAL_MS = 1_000;
/** Covers the garbage collector's cycles. */
const GROWTH_BYTES_MAX = 16 * MIB;
/** The history and the log reach their full size early. */
const FLAGS = [...STEADY_LEADER, "--history-bytes", "2MiB", "--snapshot-entries", "2000"];

function connect({ nodes }: Cluster, first: number): Client {
  const endpoints = nodes.map((_, at) => `127.0.0.1:${nodes[(first + at) % nodes.length].apiPort}`);
  return createClient({ endpoints, timeoutMs: 2 * EVENT_MS_MAX });
}

/**
 * Each client owns its keys, and so knows every result in advance. `underLoad` does not fit,
 * because the nodes retain its idempotency keys and would grow.
 */
class MixedLoad {
  turns = 0;
  isStopping = false;
  /** Rejects at the first wrong result. */
  readonly finished: Promise<unknown>;

  constructor(cluster: Cluster) {
    this.finished = Promise.all(
      Array.from({ length: CLIENTS }, (_, id) => this.run(connect(cluster, id), id)),
    );
    // `moreTurns` and the test report the failure.
    this.finished.catch(() => {});
  }

  async moreTurns(count: number): Promise<void> {
    const total = this.turns + count;
    const reached = eventually(`${count} more turns`, TEST_MS_MAX, () =>
      this.turns >= total || this.isStopping ? true : null,
    );
    await Promise.race([reached, this.finished]);
  }

  private async run(client: Client, id: number): Promise<void> {
    const counter = `counter/${id}`;
    const written = new Map<string, string>();
    const expectWritten = async (key: string) =>
      expect((await client.get(key))?.value).toBe(written.get(key));
    const { revision } = await client.set(counter, 0);
    await using watch = client.watch({ key: counter, from: revision + 1 });
    const changes = watch[Symbol.asyncIterator]();
    for (let turn = 1; !this.isStopping; turn++) {
      const paced = pause(TURN_MS_MIN);
      const key = `value/${id}/${turn % KEYS_PER_CLIENT}`;
      const value = `${turn}`.padEnd(200, "v");
      await expectWritten(key);
      await client.set(key, value);
      written.set(key, value);
      // A lost or repeated transaction shows in the counter.
      const counted = await client.txn({
        then: [{ increment: counter }, { set: `expiring/ttl/${id}/${turn}`, value, ttlMs: TTL_MS }],
      });
      expect((await within(2 * EVENT_MS_MAX, changes.next()))?.value).toMatchObject({
        revision: counted.revision,
        events: [{ value: turn }],
      });
      const { lease } = await client.leases.grant(TEST_MS_MAX);
      await client.set(`expiring/lease/${id}/${turn}`, value, { lease });
      await client.leases.revoke(lease).catch((error: unknown) => {
        // A retry finds no lease if the first attempt was applied.
        if (!isClientError(error, "outcome_unknown")) throw error;
      });
      expect(await client.get(`expiring/lease/${id}/${turn}`)).toBeNull();
      this.turns++;
      await paced;
    }
    for (const key of written.keys()) await expectWritten(key);
  }
}

/** Makes `receiver` install a snapshot that `sender` has written. */
async function sendSnapshot(cluster: Cluster, sender: NodeProcess, receiver: NodeProcess) {
  for (let tries = 0; tries < INSTALL_TRIES_MAX; tries++) {
    await lead(cluster, sender);
    expect(cluster.running).toHaveLength(3);
    await leaveBehind(cluster, receiver);
    const installs = installsOf(receiver);
    const { role, term } = await cluster.self(sender);
    receiver.start();
    await cluster.catchesUp(receiver);
    const hasLed = role === "Leader" && (await cluster.self(receiver)).term === term;
    if (hasLed && installsOf(receiver) > installs) return;
  }
  throw new Error(`node ${receiver.id} installed no snapshot of node ${sender.id}`);
}

async function switchKind(cluster: Cluster, node: NodeProcess): Promise<void> {
  expect(await node.stop()).toBe(0);
  const executable = node.options.executable === LAUNCHER ? EXECUTABLE : LAUNCHER;
  await cluster.catchesUp(cluster.restarted(node, { executable }));
}

/** Waits until every node has compared its current state hash with the others'. */
async function expectEqualHashes(cluster: Cluster): Promise<void> {
  const { index } = await cluster.write(cluster.node(1), "compare", true);
  for (const { apiPort, id } of cluster.nodes) {
    const differing = await eventually(`node ${id} to compare states`, TEST_MS_MAX, async () => {
      const text = await (await fetch(`http://127.0.0.1:${apiPort}/metrics`)).text();
      const metric = (name: string) => Number(text.match(`\n${name}\\S* (\\d+)`)?.[1]);
      return metric("balsa_compared_index") >= index ? metric("balsa_states_differing") : null;
    });
    expect(differing).toBe(0);
  }
}

async function runRound(cluster: Cluster, load: MixedLoad): Promise<void> {
  const pair = [cluster.node(2), cluster.node(3)];
  for (const [sender, receiver] of [pair, pair.toReversed()]) {
    await sendSnapshot(cluster, sender, receiver);
    await load.moreTurns(CLIENTS);
    expect(cluster.running).toHaveLength(3);
    await sender.kill();
    await load.moreTurns(2 * CLIENTS);
    sender.start();
    await cluster.catchesUp(sender);
  }
  for (const node of pair) await switchKind(cluster, node);
  await lead(cluster, cluster.node(1));
  await Promise.all([load.moreTurns(STEADY_TURNS), expectEqualHashes(cluster)]);
}

const quarterMedians = (samples: readonly number[]): readonly number[] =>
  [0, 1, 2, 3].map((at) => {
    const quarter = samples.slice((at * samples.length) / 4, ((at + 1) * samples.length) / 4);
    return quarter.sort((a, b) => a - b)[quarter.length >> 1];
  });

/** Returns the growth from the second quarter to the last. The first is the warm-up. */
function growthBytes(samples: readonly number[]): number {
  const [, second, , last] = quarterMedians(samples);
  return last - second;
}

async function runScenario(cluster: Cluster): Promise<void> {
  const startMs = performance.now();
  const elapsedMs = () => performance.now() - startMs;
  const load = new MixedLoad(cluster);
  const samples: number[] = [];
  const timer = setInterval(() => samples.push(residentBytes(cluster.node(1))), SAMPLE_INTERVAL_MS);
  const isNeeded = (round: number) =>
    round <= ROUNDS_MIN ||
    elapsedMs() < DURATION_MS_MIN ||
    (round <= WARM_UP_ROUNDS_MAX && growthBytes(samples) >= GROWTH_BYTES_MAX);
  try {
    for (let round = 1; isNeeded(round); round++) {
      await runRound(cluster, load);
      const sizes = cluster.nodes.map(
        (node) => `${kindOf(node.options.executable)} ${Math.round(residentBytes(node) / MIB)} MiB`,
      );
      const seconds = Math.round(elapsedMs() / 1000);
      console.log(`round ${round}, ${seconds} s, ${load.turns} turns: ${sizes.join(", ")}`);
    }
  } finally {
    clearInterval(timer);
    load.isStopping = true;
  }
  await load.finished;
  const client = connect(cluster, 0);
  await eventually("the keys to expire", EVENT_MS_MAX, async () =>
    (await client.count("expiring/")) === 0 ? true : null,
  );
  await cluster.caughtUp();
  await sameContents(cluster);
  expect(cluster.running).toHaveLength(3);
  // A restart would hide a node that had stopped itself.
  for (const node of cluster.nodes) expect(node.log().match(/^balsa: .*/gm)).toBeNull();
  const medians = quarterMedians(samples).map((bytes) => Math.round(bytes / MIB));
  console.log(`node 1 by quarter: ${medians.join(", ")} MiB`);
  expect(growthBytes(samples)).toBeLessThan(GROWTH_BYTES_MAX);
}

test.skipIf(
  !requires(kindOf(EXECUTABLE) === "native", "BALSA_TEST_EXECUTABLE is not a native binary"),
)(
  "a cluster of both kinds keeps every write, equal states and level memory",
  () =>
    withCluster(
      { flags: FLAGS, executable: (id) => (id === 2 ? LAUNCHER : EXECUTABLE) },
      runScenario,
    ),
  WARM_UP_ROUNDS_MAX * TEST_MS_MAX + DURATION_MS_MIN,
);
