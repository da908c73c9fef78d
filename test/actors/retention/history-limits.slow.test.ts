/** The slow cases of `history-limits.test.ts`. */
import { expect, test } from "bun:test";
import { simulate } from "../../../src/simulation/cluster/simulation";

const MINUTE_MS = 60_000;

/** Three nodes that keep ten minutes of history, with the revisions 1 and 2. */
function agingCluster() {
  const history = { historyBytes: 1_000_000, historyAgeMs: 10 * MINUTE_MS };
  const timing = { electionTimeoutMs: 5000, heartbeatIntervalMs: 1000 };
  const sim = simulate({ seed: "age", nodes: 3, history, timing });
  sim.leader();
  for (const text of ["first", "second"]) sim.set("k", text).wait();
  const compactedAfter = (minutes: number) => {
    sim.run(minutes * MINUTE_MS);
    return sim.leader().running.projection.compactedRevision;
  };
  return { compactedAfter, sim };
}

test.each([1, -1])("a jump of the wall clocks by %d day does not change the age", (days) => {
  const { compactedAfter, sim } = agingCluster();
  sim.run(5 * MINUTE_MS);
  for (const node of sim.nodes) node.wallOffsetMs = days * 24 * 60 * MINUTE_MS;
  sim.set("k", "third").wait();
  expect([4.9, 1.2, 3.8, 1.2].map(compactedAfter)).toEqual([0, 2, 2, 3]);
});

test("history keeps its age when all nodes restart, and does not age during the outage", () => {
  const { compactedAfter, sim } = agingCluster();
  sim.run(2000);
  sim.set("k", "third").wait();
  sim.run(8 * MINUTE_MS);
  sim.set("k", "fourth").wait();
  for (const node of sim.nodes) sim.kill(node);
  sim.run(60 * MINUTE_MS);
  for (const node of sim.nodes) sim.boot(node);
  sim.leader();
  expect([1.8, 1.4, 6.7, 1.3].map(compactedAfter)).toEqual([0, 3, 3, 4]);
});
