/** Builds a log of few bytes that takes long to replay. */
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX } from "../../support/timeouts";
import type { Cluster } from "./cluster";
import { eventually } from "./deadline";
import { foundedWith } from "./founding-data";
import type { NodeProcess } from "./node-process";
import { endpointsOf } from "./steady-writes";

/** The options of a cluster that has keys to compare, and takes snapshots only on request. */
export const longLogCluster = foundedWith({ keys: 50_000, valueBytes: 8 }, [
  "--snapshot-entries",
  "100000000",
  "--snapshot-interval",
  "60m",
]);

/** Each condition visits every key. */
const CONDITIONS = Array.from({ length: 16 }, () => ({ prefix: "bulk/", gt: { version: 0 } }));

/**
 * Leaves `node` stopped, with a log that the others took `applyMs` to apply. They take a snapshot
 * afterwards, so only `node` replays it.
 */
export async function storeLongLog(cluster: Cluster, node: NodeProcess, applyMs: number) {
  await node.kill();
  const client = createClient({ endpoints: endpointsOf(cluster.running) });
  for (const endMs = performance.now() + applyMs; performance.now() < endMs;) {
    await client.txn({ if: CONDITIONS, then: [{ set: "compared", value: true }] });
  }
  const { commit_index } = await cluster.self(await cluster.leader());
  node.start();
  await eventually(`node ${node.id} to store the log`, EVENT_MS_MAX, async () =>
    ((await cluster.self(node)).commit_index ?? 0) >= (commit_index ?? 0) ? true : null,
  );
  // The node needs a further entry to record that commit index on its disk.
  await cluster.writable(cluster.others(node));
  await node.stop();
  for (const other of cluster.running) await cluster.withClient(other, (api) => api.snapshot());
}
