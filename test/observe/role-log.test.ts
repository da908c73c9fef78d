/** The log line that a node writes when its role or its leader changes. */
import { expect, test } from "bun:test";
import { WatchedCluster } from "./watched-cluster";

test("a follower logs a new leader without a cause that repeats the message", () => {
  const lines: unknown[] = [];
  const { sim } = new WatchedCluster({
    seed: 1,
    nodes: 3,
    onLogLine: (_, __, line, facts) => lines.push([line, facts]),
  });
  const { id } = sim.leader();
  sim.run(1000);
  expect(lines).toContainEqual([`node ${id} is the leader of term 1`, { term: 1 }]);
  expect(lines).toContainEqual([
    "this node is the leader of term 1",
    { term: 1, cause: expect.stringContaining("won term 1") },
  ]);
});
