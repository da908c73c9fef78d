/**
 * Three nodes with 256 MiB each are filled, overwritten and emptied, with restarts and snapshot
 * installs at the quota. `BALSA_QUOTA_SECONDS` sets the duration; there is at least one round.
 */
import { expect, test } from "bun:test";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { type Cluster, type ClusterOptions, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { installsOf } from "../harness/left-behind";
import { canLimitMemory, MemoryGroup } from "../harness/memory-groups";
import type { NodeProcess } from "../harness/node-process";

const MiB = 1024 * 1024;
const LIMIT_BYTES = 256 * MiB;
const DURATION_MS = 1000 * Number(process.env.BALSA_QUOTA_SECONDS ?? 0);
const STEP_MS_MAX = 120_000;
const WRITERS = 8;
/** Each round uses the next shape. A block is the keys that one transaction writes. */
const SHAPES = [
  { valueBytes: 10_000, keys: 50 },
  { valueBytes: 100, keys: 128 },
  { valueBytes: 1_000_000, keys: 1 },
  { valueBytes: 1_000, keys: 128 },
];

/** Writes blocks of keys, and records the acknowledged stamp of each block. */
class Workload {
  readonly stamps = new Map<number, string>();
  shape = SHAPES[0];
  writtenBytes = 0;
  readonly #random = new Seeded("quota");
  #writes = 0;

  constructor(readonly cluster: Cluster) {}

  /** Retries until the outcome is known. A write carries an idempotency key. */
  request(path: string, body?: object) {
    const headers = { "Idempotency-Key": `write-${++this.#writes}` };
    const init = body && { method: "POST", headers, body: JSON.stringify(body) };
    return eventually(`a response to ${path}`, STEP_MS_MAX, async () => {
      const response = await fetch(
        `http://127.0.0.1:${this.cluster.inTurn().apiPort}${path}`,
        init,
      );
      const json = await response.json();
      if (response.ok || response.status === 507) return { status: response.status, json };
      throw new Error(`${response.status} ${JSON.stringify(json)}`);
    });
  }

  /** Returns false if the quota rejected the write. The values do not compress well. */
  async write(block: number): Promise<boolean> {
    const { keys, valueBytes } = this.shape;
    const stamp = `${this.#writes}`.padStart(12, "0");
    const noise = () => crypto.getRandomValues(Buffer.alloc((valueBytes - 12) * 0.75));
    const then = Array.from({ length: keys }, (_, at) => ({
      set: `k/${block}/${at}`,
      value: stamp + noise().toString("base64"),
    }));
    const { json, status } = await this.request("/v1/txn", { then });
    if (status === 507)
      expect(json).toMatchObject({ code: "out_of_space", outcome: "not_applied" });
    else this.stamps.set(block, stamp);
    this.writtenBytes += keys * valueBytes;
    return status !== 507;
  }

  async fill(): Promise<void> {
    let next = Math.max(-1, ...this.stamps.keys()) + 1;
    await inParallel(async () => {
      while (await this.write(next++));
    });
  }

  /** Overwrites a random half of the blocks, which fragments the memory. */
  async overwrite(): Promise<void> {
    const blocks = this.#someBlocks();
    await inParallel(async () => {
      while (blocks.length > 0) expect(await this.write(blocks.pop())).toBe(true);
    });
  }

  async deleteHalf(): Promise<void> {
    for (const block of this.#someBlocks()) {
      await this.deletePrefix(`k/${block}/`);
      this.stamps.delete(block);
    }
  }

  async deletePrefix(prefix: string): Promise<void> {
    const { status } = await this.request("/v1/txn", { then: [{ delete_prefix: prefix }] });
    expect(status).toBe(200);
  }

  /** Checks that the cluster holds exactly the acknowledged writes. */
  async verify(): Promise<void> {
    let count = 0;
    for (let query = "prefix=k/"; query !== "";) {
      const { json } = await this.request(`/v1/kv?${query}`);
      for (const { key, value } of json.items) {
        const expected = this.stamps.get(Number(key.split("/")[1]));
        if (value.slice(0, 12) !== expected) throw new Error(`${key} should have ${expected}`);
      }
      count += json.items.length;
      query = json.next_cursor === null ? "" : `prefix=k/&cursor=${json.next_cursor}`;
    }
    expect(count).toBe(this.stamps.size * this.shape.keys);
  }

  #someBlocks(): number[] {
    return [...this.stamps.keys()].filter(() => this.#random.chance(0.5));
  }
}

const inParallel = (task: () => Promise<void>) =>
  Promise.all(Array.from({ length: WRITERS }, task));

/** Restarts a full node after the others have truncated the entries that it lacks. */
async function installAtQuota(load: Workload, node: NodeProcess): Promise<void> {
  const { cluster } = load;
  const installs = installsOf(node);
  await node.kill();
  for (let round = 0; round < 3; round++) {
    await load.overwrite();
    for (const { apiPort } of cluster.others(node)) {
      const url = `http://127.0.0.1:${apiPort}/v1/snapshot?timeout=60s`;
      expect((await fetch(url, { method: "POST" })).status).toBe(200);
    }
  }
  node.start();
  await load.overwrite();
  await cluster.catchesUp(node, STEP_MS_MAX);
  expect(installsOf(node)).toBeGreaterThan(installs);
}

async function runRound(load: Workload, round: number): Promise<void> {
  const { cluster } = load;
  load.shape = SHAPES[round % SHAPES.length];
  await load.fill();
  expect(load.stamps.size).toBeGreaterThan(20);
  await load.overwrite();
  await load.deleteHalf();
  await load.fill();
  await installAtQuota(load, cluster.node((round % 3) + 1));
  const leader = await cluster.leader();
  await Promise.all([load.overwrite(), leader.kill().then(() => leader.start())]);
  await cluster.catchesUp(leader, STEP_MS_MAX);
  await load.verify();
  await load.deletePrefix("k/");
  load.stamps.clear();
  await load.verify();
}

/** Runs `task` on nodes that each have a memory limit, and fails if the kernel kills one. */
async function withLimitedCluster(
  options: ClusterOptions,
  task: (load: Workload, describeUse: () => string) => Promise<void>,
): Promise<void> {
  const groups = Array.from({ length: options.size ?? 3 }, () => new MemoryGroup(LIMIT_BYTES));
  let peakBytes = 0;
  const sampler = setInterval(() => {
    peakBytes = Math.max(peakBytes, ...groups.map((group) => group.anonymousBytes));
  }, 20);
  const countKills = () => groups.reduce((sum, { kills }) => sum + kills, 0);
  try {
    await withCluster({ ...options, wrapper: (id) => groups[id - 1].wrapper }, async (cluster) => {
      const load = new Workload(cluster);
      await task(load, () => {
        const [written, peak] = [load.writtenBytes, peakBytes].map((n) => Math.round(n / MiB));
        return `${written} MiB written, at most ${peak} MiB in use`;
      });
      expect(countKills()).toBe(0);
      expect(cluster.running).toHaveLength(groups.length);
    });
  } finally {
    clearInterval(sampler);
    if (countKills() > 0) console.error("the kernel killed a node for lack of memory");
    for (const group of groups) group.remove();
  }
}

const limitedTest = (title: string, run: () => Promise<void>) =>
  test.skipIf(!canLimitMemory)(title, run, DURATION_MS + 5 * STEP_MS_MAX);

limitedTest("nodes with 256 MiB survive at their quota and keep every acknowledged write", () =>
  withLimitedCluster({}, async (load, describeUse) => {
    const startMs = performance.now();
    for (let round = 0; round === 0 || performance.now() - startMs < DURATION_MS; round++) {
      await runRound(load, round);
      console.log(`round ${round + 1}: ${describeUse()}`);
    }
  }),
);

limitedTest("the history of a small value that is overwritten stays within the memory limit", () =>
  withLimitedCluster({ size: 1 }, async (load, describeUse) => {
    load.shape = { valueBytes: 1_000_000, keys: 1 };
    await inParallel(async () => {
      while (load.writtenBytes < 1.5 * LIMIT_BYTES) expect(await load.write(0)).toBe(true);
    });
    console.log(describeUse());
  }),
);

limitedTest("a node installs a snapshot that does not fit beside its state", () =>
  withLimitedCluster({ flags: ["--quota-bytes", "60MiB"] }, async (load, describeUse) => {
    const { cluster } = load;
    const [follower] = cluster.others(await cluster.leader());
    await load.fill();
    await cluster.catchesUp(follower, STEP_MS_MAX);
    await installAtQuota(load, follower);
    await load.verify();
    expect(follower.log()).toContain("two states do not fit in memory");
    console.log(describeUse());
  }),
);
