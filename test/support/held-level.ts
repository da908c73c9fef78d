import type { SimulatedCluster } from "../../src/simulation/cluster/cluster";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { inspect } from "./inspect";

/**
 * Makes nodes act like those of 0.13.0 during a manual upgrade: they never raise the level, and
 * they are ready and accept requests below `LEVEL_MIN`.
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
