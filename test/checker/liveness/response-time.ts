/** Checks that every request completes within its timeout. */
import { DEADLINE_TICK_MS } from "../../../src/actors/runtime/deadlines";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { RESPONSE_IN_TIME } from "../check-names";

/** How long after its timeout a request may complete. */
const LATE_MS_MAX = 2 * DEADLINE_TICK_MS;

export interface TimedRequest {
  readonly node: SimulatedNode;
  readonly timeoutMs: number;
  readonly isAnswered: () => boolean;
}

/** Starts the deadline check. Dead nodes are exempt, and paused ones get time after they resume. */
export function checkResponseTime(
  cluster: SimulatedCluster,
  { node, timeoutMs, isAnswered }: TimedRequest,
): void {
  const { clock } = cluster;
  const { process } = node;
  const poll = (wasAwake: boolean): void => {
    if (isAnswered() || process.isOver) return;
    const isAwake = !process.isPaused;
    if (wasAwake && isAwake) {
      cluster.violate(RESPONSE_IN_TIME, `node ${node.id} has not responded within ${timeoutMs} ms`);
    }
    clock.schedule(LATE_MS_MAX, () => poll(isAwake));
  };
  clock.schedule(timeoutMs + LATE_MS_MAX, () => poll(false));
}
