/** Liveness check that responses do not wait for a heartbeat. */

import type { SimulatedNode } from "../../../src/simulation/node/node";
import { PROMPTNESS } from "../check-names";
import type { Run } from "../run";
import type { Question } from "./liveness";

const REQUESTS = 12;
/** Some responses may be delayed by a snapshot or by the leader's own entries. */
const LATE_MAX = 3;
const RESPONSE_MS_MAX = 500;

/** Checks that writes and reads complete in one round trip to a majority (Raft §5.3). */
export function checkPromptness(
  { cluster, scenario }: Run,
  asking: Readonly<Record<"read" | "write", (node: SimulatedNode) => Question>>,
): void {
  const { heartbeatIntervalMs } = scenario.setup.timing;
  for (const kind of ["read", "write"] as const) {
    const tookMs: number[] = [];
    for (let requests = 0; requests < REQUESTS; requests++) {
      const leader = cluster.leader();
      if (leader === null) return;
      const startMs = cluster.clock.nowMs;
      let isAnswered = false;
      cluster.act(() =>
        asking[kind](leader)(() => {
          isAnswered = true;
        }),
      );
      cluster.runUntil(() => isAnswered, RESPONSE_MS_MAX);
      tookMs.push(cluster.clock.nowMs - startMs);
      // Vary the phase relative to the heartbeats.
      cluster.run(heartbeatIntervalMs * 0.3);
    }
    const late = tookMs.filter((ms) => ms > heartbeatIntervalMs / 2).length;
    if (late <= LATE_MAX) continue;
    const latencies = tookMs.map(Math.round).join(" ");
    cluster.violate(PROMPTNESS, `a ${kind} waits for the next heartbeat: ${latencies} ms`);
  }
}
