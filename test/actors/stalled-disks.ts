import { SimulatedCluster } from "../../src/simulation/cluster/cluster";
import type { NodeRecipe } from "../../src/simulation/node/node";

/** Three nodes that elect a leader and then stop syncing, so nothing can commit. */
export function clusterWithStalledDisks(
  seed: string,
  recipe: Partial<Pick<NodeRecipe, "limits">> = {},
) {
  const cluster = new SimulatedCluster({ seed, nodes: 3, ...recipe });
  cluster.boot();
  cluster.runUntil(() => cluster.leader() !== null, 2000);
  cluster.run(200);
  const leader = cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader);
  if (!leader || !follower) throw new Error("nobody leads");
  for (const node of cluster.nodes) node.disk.syncDelayMs = () => null;
  return { cluster, follower, leader };
}
