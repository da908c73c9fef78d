import type { SimulatedCluster } from "../../src/simulation/cluster/cluster";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { inspect } from "./inspect";

/**
 * Keeps a cluster at its level: the nodes never raise it, and they are ready and accept requests
 * even below `LEVEL_MIN`.
 */
export function holdLevel(
  cluster: SimulatedCluster,
  isHeld: (node: SimulatedNode) => boolean = () => true,
): void {
  cluster.observe({
    onEvent() {
      for (const node of cluster.nodes.filter((one) => one.running && isHeld(one))) {
        const { levels, levelWaiters } = inspect(node);
        levels.prepareForWrites = () => true;
        levelWaiters.wait = (_, timeoutMs, done) => done(timeoutMs);
        node.running.actor.handle.status.notReadyReason = () => null;
      }
    },
  });
}
