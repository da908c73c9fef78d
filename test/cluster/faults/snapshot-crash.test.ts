/**
 * Kills a node at every step of a snapshot: write, fsync, rename, directory fsync and log
 * truncation. It is the only node, so no peer can supply lost data.
 */
import { expect, test } from "bun:test";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { ApiClient } from "../harness/api-client";
import { withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import {
  type DiskCall,
  diskOperations,
  killingAt,
  lastDiskOperations,
} from "../harness/failpoints";
import type { NodeProcess } from "../harness/node-process";

const CLIENTS = 6;
/** Large enough that a segment fills up between two snapshots and can be deleted. */
const FILLER = "x".repeat(24 * 1024);
const flags = ["--snapshot-entries", "40"];
const RETRY_PAUSE_MS = 20;

/** The stages in which the node must be killed, each with the sequence of calls that reaches it. */
const STAGES: readonly (readonly [stage: string, call: DiskCall, firstNth: number])[] = [
  ["pwrite64 growing snapshot", "pwrite64", 40],
  ["rename growing snapshot", "rename", 1],
  ["fsync directory, after rename growing snapshot", "fsync", 1],
  ["unlink snapshot", "unlink", 1],
  ["unlink log", "unlink", 1],
  ["fsync directory, after unlink log", "fsync", 1],
  ["fdatasync log", "fdatasync", 4],
];
const TRIES_MAX = 20;

/** A client that increments its own key. The value must always equal the key's version. */
class Counter {
  /** Number of acknowledged increments. */
  count = 0;

  constructor(private readonly key: string) {}

  /** Increments while the node runs and every outcome is known. */
  async countOn(node: NodeProcess): Promise<void> {
    const client = new ApiClient(node.apiPort);
    // A write that reaches the startup probes' server as it closes would have an unknown outcome.
    while (node.isRunning && !(await client.isReady()).ok) await pause(RETRY_PAUSE_MS);
    while (node.isRunning) {
      const reply = await client.set(this.key, { count: this.count + 1, FILLER });
      if (reply.ok) this.count++;
      else if (reply.outcome === "not_applied") await pause(RETRY_PAUSE_MS);
      else break;
    }
    client.close();
  }

  /** Checks that no acknowledged write is lost or duplicated. A write in flight may be applied. */
  async check(client: ApiClient): Promise<void> {
    const reply = await client.get(this.key);
    if (!reply.ok) throw new Error(`${this.key}: ${reply.code} ${reply.detail}`);
    const { value, version = 0 } = reply.body;
    const count = Number((value as { count?: number } | undefined)?.count ?? 0);
    expect(version).toBe(count);
    expect([this.count, this.count + 1]).toContain(count);
    this.count = count;
  }
}

/** Runs the node until it dies at the `nth` such call. */
async function dieAt(
  node: NodeProcess,
  counters: readonly Counter[],
  { call, nth, tracePath }: { call: DiskCall; nth: number; tracePath: string },
): Promise<void> {
  node.start(killingAt(call, nth, tracePath));
  const counting = counters.map((counter) => counter.countOn(node));
  await eventually(`the end at ${call} ${nth}`, EVENT_MS_MAX, () => (node.isRunning ? null : true));
  await Promise.all(counting);
}

/** Returns the number of the matching call that fell within `stage`, or null if none did. */
function nthInStage(operations: readonly string[], call: DiskCall, stage: string): number | null {
  const calls = operations.filter((deed) => deed.startsWith(call));
  const within = calls.flatMap((deed, at) => (deed === stage ? at + 1 : []));
  return within[Math.floor(within.length / 2)] ?? null;
}

test.skipIf(!hasPrograms({ strace: "strace" }))(
  "a kill at any snapshot step loses and repeats nothing",
  () =>
    withCluster({ size: 1, flags }, async (cluster) => {
      const node = cluster.node(1);
      const counters = Array.from({ length: CLIENTS }, (_, at) => new Counter(`counter-${at}`));
      const seen = new Set<string>();
      const killAt = async (call: DiskCall, nth: number) => {
        await node.kill();
        const tracePath = `${cluster.folder}/${call}-${nth}.strace`;
        await dieAt(node, counters, { call, nth, tracePath });
        const { before, last } = lastDiskOperations(tracePath);
        seen.add(last).add(`${last}, after ${before}`);
        node.start();
        await cluster.writable();
        await cluster.withClient(node, async (client) => {
          for (const counter of counters) await counter.check(client);
        });
        return diskOperations(tracePath);
      };
      for (const [stage, call, firstNth] of STAGES) {
        let nth = firstNth;
        for (let tries = 0; tries < TRIES_MAX && !seen.has(stage); tries++) {
          // The next run makes almost the same calls.
          nth = nthInStage(await killAt(call, nth), call, stage) ?? nth + 1;
        }
        expect([...seen]).toContain(stage);
      }
      console.log([...seen].sort().join("\n"));
    }),
);
