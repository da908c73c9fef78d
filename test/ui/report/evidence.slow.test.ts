/** What counts as proof of an outage, and of its end. */
import { expect, test } from "bun:test";
import { RequestMetrics } from "../../../src/observe/requests";
import { divide } from "../../../src/ui/report/story/evidence";
import { around } from "../../../src/ui/report/story/moments";
import { writeStory } from "../../../src/ui/report/story/story";
import { RecordedCluster } from "./recorded-cluster";

/** Returns the outages as if a node had counted a write that did not fail, two seconds ago. */
function outagesWithWrite(cluster: RecordedCluster, entries: number) {
  const data = cluster.collect();
  const writes = { total: 1, failed: 0, errors: {} };
  const intervals = [{ wall_ms: cluster.nowMs - 2_000, interval_ms: 100, entries, writes }];
  const nodes = data.nodes.map((node) => ({ ...node, load: { intervals, slow_requests: [] } }));
  return writeStory({ ...data, nodes }).incidents.flatMap(({ outages }) => outages);
}

test("a write that committed nothing does not end an outage", () => {
  const cluster = new RecordedCluster();
  for (const node of cluster.sim.others(cluster.sim.leader())) cluster.sim.kill(node);
  cluster.write(5_000);
  expect(outagesWithWrite(cluster, 0)).toMatchObject([{ to_ms: null }]);
  expect(outagesWithWrite(cluster, 1)).toMatchObject([{ to_ms: expect.any(Number) }]);
});

test("a commit does not end the rejections of the CORRUPT alarm", () => {
  const cluster = new RecordedCluster({ nodes: 1 });
  const data = cluster.collect();
  const last = data.nodes[0].transitions.at(-1);
  const alarm = { machine: "writes", to: "alarm", cause: { kind: "alarm", code: "corrupt" } };
  data.nodes[0].transitions.push({ ...last, ...alarm, seq: last.seq + 1, wall_ms: cluster.nowMs });
  cluster.write(5_000);
  cluster.collect = () => ({ ...data, to_ms: cluster.nowMs, created_ms: cluster.nowMs });
  expect(outagesWithWrite(cluster, 1)).toMatchObject([{ scope: "all", to_ms: null }]);
});

test("a write that the CORRUPT alarm rejects has failed", () => {
  const requests = new RequestMetrics();
  requests.count("txn", "corrupt_alarm", 0.001, "writes");
  expect(requests.writes.failed).toBe(1);
});

test("a node that started again without contact is not said to have been down", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const [isolated, killed] = sim.others(sim.leader());
  sim.kill(isolated);
  cluster.write(1_000);
  sim.isolate(isolated);
  sim.boot(isolated);
  cluster.write(8_000);
  sim.kill(killed);
  cluster.write(4_000);
  const text = writeStory(cluster.collect({ unreachable: [isolated] })).sentences.join();
  expect(text).toContain("unavailable");
  expect(text).not.toContain("down or frozen");
});

test("shows a short gap that divides an outage", () => {
  const gap = { fromMs: 4_000, toMs: 5_000, nodes: [1, 2] };
  const { gaps, outages } = divide({ start: around(0), end: around(9_000) }, [gap]);
  expect([outages.length, gaps]).toEqual([2, [gap]]);
});
