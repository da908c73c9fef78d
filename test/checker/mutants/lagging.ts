/** Script helpers that make a node lag behind the leader's truncated log. */

import type { Simulation } from "../../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../../src/simulation/node/node";

/** Writes and takes snapshots until the leader has truncated the written entries. */
export function compact(kit: Simulation, leader: SimulatedNode): void {
  for (const round of ["first", "second"]) {
    for (let count = 0; count < 3; count++) {
      kit.set("key", `${round}-${count}`, { on: leader }).wait();
    }
    kit.takeSnapshot(leader).wait();
  }
}

/** Isolates a node while the leader truncates its log. */
export function leaveBehind(kit: Simulation): { leader: SimulatedNode; laggard: SimulatedNode } {
  const leader = kit.leader();
  kit.run(1000);
  const [laggard] = kit.others(leader);
  if (laggard === undefined) throw new Error("three nodes");
  kit.isolate(laggard);
  // Wait, because the leader retains entries for recently active followers.
  kit.run(1000);
  compact(kit, leader);
  return { leader, laggard };
}
