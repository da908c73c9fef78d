/**
 * A node with 512 MiB and 80 MB of data gets bursts of every kind and size, on both ports. It must
 * survive all, and the etcd port must refuse nothing but a flood on its gateway. The test prints
 * the peaks of its memory.
 */
import { afterAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { withCluster } from "../harness/cluster";
import { canLimitMemory, MemoryGroup } from "../harness/memory-groups";
import { freePort } from "../harness/ports";
import { isTimed } from "../harness/timing";

const MiB = 2 ** 20;
const LIMIT_BYTES = 512 * MiB;
const DATA_BYTES = 80e6;
const SIZES_KB = [1, 10, 60, 200, 1000];
/** A flood is a burst of transactions that is almost twice as large as the quota. */
const KINDS_BY_API = {
  grpc: ["get", "put", "txn", "watch"],
  gateway: ["get", "put", "txn", "flood", "watch"],
  http: ["get", "put", "txn", "watch"],
  batch: ["get", "put", "txn"],
};
const PROGRAM = join(import.meta.dir, "bursts-program.mjs");
const TEST_MS_MAX = 600_000;

/** A burst has about as many bytes as the node's memory, unless that takes too many calls. */
function sizeOf(api: string, kind: string, valueBytes: number) {
  const fitting = (bytes: number, most: number) => Math.min(most, Math.ceil(bytes / valueBytes));
  if (kind === "watch") return { connections: 50, calls: fitting(10e6, 500) };
  if (kind === "flood") return { connections: fitting(240e6, 4000), calls: fitting(240e6, 4000) };
  if (api === "grpc")
    return { connections: 40, calls: fitting(kind === "txn" ? 160e6 : 480e6, 10_000) };
  if (api === "batch") {
    const lines = kind === "get" ? fitting(8e6, 128) : fitting(1e6, 128);
    const connections = kind === "get" ? 60 : fitting(300e6 / lines, 300);
    return { connections, calls: lines * connections };
  }
  // HTTP/1 has no flow control, so the gateway refuses a much larger burst of writes.
  const calls = fitting(api === "gateway" && kind !== "get" ? 90e6 : 480e6, 2000);
  return { connections: calls, calls };
}

async function runBurst(options: object): Promise<Record<string, number>> {
  await using child = Bun.spawn(["node", PROGRAM, JSON.stringify(options)], { stderr: "inherit" });
  return await new Response(child.stdout).json();
}

async function write(port: number, keys: readonly string[], valueBytes: number): Promise<void> {
  const noise = () => randomBytes(0.75 * valueBytes).toString("base64");
  const then = keys.map((set) => ({ set, value: noise() }));
  const url = `http://127.0.0.1:${port}/v1/txn?timeout=60s`;
  const response = await fetch(url, { method: "POST", body: JSON.stringify({ then }) });
  expect([response.status, await response.text()]).toMatchObject([200, expect.any(String)]);
}

/** The peaks in MiB, by burst and size. */
const peaks: Record<string, Record<string, number>> = {};
afterAll(() => console.table(peaks));

async function survive(group: MemoryGroup, apiPort: number, etcdPort: number, sizeKb: number) {
  const valueBytes = 1000 * sizeKb;
  for (let block = 0; block < DATA_BYTES / 1e6; block++) {
    const keys = Array.from({ length: 100 }, (_, at) => `data/${block}/${at}`);
    await write(apiPort, keys, 10_000);
  }
  for (let at = 0; at < 10; at++) await write(apiPort, [`burst/${at}`], valueBytes);
  for (const [api, kinds] of Object.entries(KINDS_BY_API)) {
    for (const kind of kinds) {
      const name = `${api} ${kind}`;
      const size = sizeOf(api, kind, valueBytes);
      const startMs = performance.now();
      let peakBytes = 0;
      const sampler = setInterval(() => {
        peakBytes = Math.max(peakBytes, group.bytesWithSockets);
      }, 20);
      const burst = runBurst({ api, kind, valueBytes, apiPort, etcdPort, ...size });
      const statuses = await burst.finally(() => clearInterval(sampler));
      const peak = Math.round(peakBytes / MiB);
      peaks[name] = { ...peaks[name], [`${sizeKb} KB`]: peak };
      const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
      console.log(`${sizeKb} KB, ${name}: ${peak} MiB, ${seconds} s, ${JSON.stringify(statuses)}`);
      expect({ name, kills: group.kills }).toEqual({ name, kills: 0 });
      expect(statuses.ok).toBeGreaterThan(0);
      // A watcher that falls too far behind is closed, and resumes.
      const mayRefuse = api === "http" || api === "batch" || kind === "watch" || kind === "flood";
      // On a busy machine, a call can wait for longer than its timeout.
      if (isTimed && !mayRefuse) expect({ name, ...statuses }).toEqual({ name, ok: size.calls });
      await write(apiPort, ["after"], 100);
    }
  }
}

test.skipIf(!canLimitMemory).each(SIZES_KB)(
  "a node survives bursts with values of %i KB",
  async (sizeKb) => {
    const group = new MemoryGroup(LIMIT_BYTES);
    const etcdPort = freePort();
    const flags = ["--etcd", `127.0.0.1:${etcdPort}`];
    try {
      await withCluster({ size: 1, flags, wrapper: () => group.wrapper }, (cluster) =>
        survive(group, cluster.node(1).apiPort, etcdPort, sizeKb),
      );
    } finally {
      group.remove();
    }
  },
  TEST_MS_MAX,
);
