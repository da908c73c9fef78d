/** Makes a node lag so far that it needs the leader's snapshot. */
import { EVENT_MS_MAX } from "../../support/timeouts";
import type { Cluster } from "./cluster";
import { eventually } from "./deadline";
import type { NodeProcess } from "./node-process";

/** Counts the snapshots that the node has installed since its first start. */
export const installsOf = (node: NodeProcess): number =>
  node.log().split("installed a snapshot from the leader").length - 1;

/** Makes the other two nodes truncate the entries that `node` lacks. */
export async function leaveBehind(cluster: Cluster, node: NodeProcess): Promise<void> {
  await node.kill();
  // A leader retains entries for recently active followers.
  await eventually(`node ${node.id} to be missed`, EVENT_MS_MAX, async () => {
    const { quorum } = await cluster.status(await cluster.leader());
    return quorum.reachable < cluster.nodes.length ? true : null;
  });
  for (let round = 0; round < 2; round++) {
    await cluster.writable(cluster.others(node));
    for (const other of cluster.others(node)) {
      await cluster.catchesUp(other);
      const taken = await cluster.withClient(other, (client) => client.snapshot());
      if (!taken.ok) throw new Error(`node ${other.id}: ${taken.code} ${taken.detail}`);
    }
  }
  await cluster.writable(cluster.others(node));
}
