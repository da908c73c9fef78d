/** Diagnoses refer to named nodes by name. */
import { expect, test } from "bun:test";
import { errorWithNodeNames, withNodeNames } from "../../src/actors/members/node-names";
import { invalidRequest, noLeader } from "../../src/model/errors";
import { explain } from "../../src/observe/why/why";
import { founded } from "../simulation/names/stage";
import { evidence } from "./evidence";

const voters = [{ id: 1, name: "a" }, { id: 2 }, { id: 12, name: "kv-1" }];
const FOREIGN = "node 1 belongs to cluster ab12, node 12 to cd34";

test.each([
  ["node 1 is 12 entries behind node 12", "node a is 12 entries behind node kv-1"],
  ["no vote from nodes 1, 2 and 12, which", "no vote from nodes a, 2 and kv-1, which"],
  ["forwarded to node 1, 12 in progress", "forwarded to node a, 12 in progress"],
  ["node 1-eu and node 12.kv are behind node 1.", "node 1-eu and node 12.kv are behind node a."],
  ["nodes 2 and 1-eu", "nodes 2 and 1-eu"],
  ["node 1 is now named a", "node 1 is now named a"],
  ["node 1 has the name a, and node 12 leads", "node 1 has the name a, and node kv-1 leads"],
  ["removed a (node 1): it is absent", "removed a (node 1): it is absent"],
  ["2 votes (nodes 1 and 12)", "2 votes (nodes a and kv-1)"],
  ["1 of 3 voters (node 1)", "1 of 3 voters (node a)"],
  ["(8 MiB on node 1)", "(8 MiB on node a)"],
  ["node 7 was removed", "node 7 was removed"],
  [`node 12 refuses: ${FOREIGN}`, `node kv-1 refuses: ${FOREIGN}`],
])("%s", (message, expected) => {
  expect(withNodeNames(message, { voters, learners: [], removed: [] })).toBe(expected);
});

test("the diagnosis, the readiness and the log of a node without a quorum contain no IDs", () => {
  const { a, b, c, stage } = founded("1");
  for (const node of [b, c]) node.kill();
  stage.run(5_000);
  const diagnostics = a.running.actor.diagnostics();
  expect(diagnostics.notReadyReason).toMatch(/node b unreachable.*node c unreachable/);
  const report = explain(evidence(diagnostics));
  expect(report.name).toBe("a");
  expect(report.summary).toContain("node b unreachable");
  expect(JSON.stringify(report)).not.toMatch(/node \d/);
  expect(stage.hasLogged(a, "node b unreachable")).toBe(true);
  expect(stage.hasLogged(a, `node ${b.id} unreachable`)).toBe(false);
});

test("errors about the cluster have names, and others keep the text that they quote", () => {
  const configuration = { voters, learners: [], removed: [] };
  const named = errorWithNodeNames(noLeader("node 12 unreachable"), configuration);
  expect([named.code, named.facts]).toEqual(["no_leader", noLeader("node kv-1 unreachable").facts]);
  const quoting = invalidRequest('the key "node 1" is too long');
  expect(errorWithNodeNames(quoting, configuration)).toBe(quoting);
});
