import { expect, test } from "bun:test";
import { SimulatedCluster } from "../../src/simulation/cluster/cluster";

function firstElection(seed: number) {
  const cluster = new SimulatedCluster({ seed, nodes: 3 });
  cluster.boot();
  expect(cluster.runUntil(() => cluster.leader() !== null, 3000)).toBe(true);
  return { atMs: cluster.clock.nowMs, leader: cluster.leader()?.id };
}

test("the seed decides which node wins the first election, and when", () => {
  const elections = [1, 2, 3, 4, 5, 6, 7, 8].map(firstElection);
  const times = elections.map(({ atMs }) => atMs);
  expect(Math.max(...times) - Math.min(...times)).toBeGreaterThan(50);
  expect(new Set(elections.map(({ leader }) => leader)).size).toBeGreaterThan(1);
  expect(firstElection(1)).toEqual(elections[0]);
});
