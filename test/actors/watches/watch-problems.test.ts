import { expect, test } from "bun:test";
import { WatchedCluster } from "../../observe/watched-cluster";
import { inspect } from "../../support/inspect";

/** Returns the watch problems of each node, according to node `id`. */
function problemsAt(sim, id: number) {
  let status = null;
  inspect(sim.node(id)).view.status(1000, (result) => {
    status = result;
  });
  sim.run(1000);
  return status.nodes.map(({ watchProblems }) => watchProblems);
}

test("watches that stay behind are reported until they catch up or their node is down", () => {
  const cluster = new WatchedCluster({ seed: "watch problems", nodes: 3 });
  const { sim } = cluster;
  sim.leader();
  sim.run(1000);
  let behindCount = 2;
  Object.defineProperty(inspect(sim.node(2)).watches, "behindCount", { get: () => behindCount });
  const problems = ["2 watches have been catching up for at least 15 s"];
  for (const id of [1, 3]) expect(problemsAt(sim, id)).toEqual([undefined, problems, undefined]);
  expect(cluster.why(sim.node(2))).toMatchObject({ ok: false, summary: problems[0] });
  behindCount = 0;
  expect(problemsAt(sim, 3)[1]).toBeUndefined();
  sim.kill(2);
  sim.run(5000);
  expect(problemsAt(sim, 1)[1]).toBeUndefined();
});
