/** What the quick and the slow tests of `full-leader` share. */
import { type Simulation, simulate } from "../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { inspect } from "../support/inspect";

/** Larger than a simulated node's disk reserve plus its preallocated log space. */
export const HUGE = "x".repeat(20_000);
export const SMALL = "x".repeat(200);
/** Two intervals of the disk check. */
export const NOTICED_MS = 2000;

/** Reduces a disk's capacity to its current usage. */
export const fill = ({ disk }: SimulatedNode) => {
  disk.capacityBytes = disk.usedBytes;
};
export const empty = ({ disk }: SimulatedNode) => {
  disk.capacityBytes = Number.POSITIVE_INFINITY;
};
export const contextOf = ({ running }: SimulatedNode) => {
  if (!running) throw new Error("the node is not running");
  return inspect(running).context;
};

/** Three nodes that have served for a while, the leader first. */
export function three(seed: number, options: { nodes?: number; streams?: boolean } = {}) {
  const sim = simulate({ seed, nodes: 3, ...options });
  sim.set("key", "1").wait();
  sim.run(1000);
  const leader = sim.leader();
  return { sim, leader, others: sim.others(leader) };
}

/** Sets keys until the leader sees that this disk is full. Every set must succeed. */
export function setUntilFull(sim: Simulation, node: SimulatedNode) {
  for (let count = 0; !contextOf(sim.leader()).fullDisks.has(node.id); count++) {
    sim.set(`key-${count % 3}`, SMALL, { on: node }).wait();
  }
}
