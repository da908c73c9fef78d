/** The story claims no more than the records show. */
import { expect, test } from "bun:test";
import { around, formatMoment, formatTime } from "../../../src/ui/report/story/moments";
import { writeStory } from "../../../src/ui/report/story/story";
import { RecordedCluster } from "./recorded-cluster";

const textOf = (data) => {
  const { caveats, sentences } = writeStory(data);
  return [...sentences, ...caveats].join("\n");
};

/** Inserts a record into a node's journal, after those that are not later. */
function insert({ transitions }, wall_ms: number, fields: object) {
  const at = transitions.findLastIndex((each) => each.wall_ms <= wall_ms) + 1;
  transitions.splice(at, 0, { ...transitions[at - 1], cause: null, wall_ms, ...fields });
  for (const later of transitions.slice(at)) later.seq += 1;
}

/** Gives the first node one interval of load, in which 3 writes failed. */
function withFailures(data) {
  const writes = { total: 10, failed: 3, errors: { timeout: 3 } };
  const intervals = [{ wall_ms: data.to_ms, interval_ms: 5_000, entries: 0, writes }];
  const slow_requests = [{ kind: "write", wall_ms: data.to_ms, total_ms: 6_000, count: 1 }];
  data.nodes[0].load = { intervals, slow_requests };
  return data;
}

function restart(cluster: RecordedCluster, node) {
  cluster.sim.kill(node);
  cluster.write(600);
  cluster.sim.boot(node);
  cluster.write(600);
}

test("counts writes once, for the period of their intervals, and gives no latency", () => {
  const cluster = new RecordedCluster();
  restart(cluster, cluster.sim.leader());
  restart(cluster, cluster.sim.leader());
  const text = textOf(withFailures(cluster.collect()));
  const period = `${formatTime(cluster.nowMs - 5_000)} and ${formatTime(cluster.nowMs)} UTC`;
  expect(text.match(/3 failed/g)).toHaveLength(1);
  expect(text).toContain(`counted between ${period}, 3 failed (timeout)`);
  expect(text).toMatch(/was elected in term \d by nodes \d and \d\./);
  expect(text).not.toMatch(/slowest|lacks|because it had no/);
});

test("denies an outage only if there was a leader and no write failed", () => {
  const cluster = new RecordedCluster();
  restart(cluster, cluster.sim.others(cluster.sim.leader())[0]);
  expect(textOf(cluster.collect())).toContain("no outage");
  expect(textOf(withFailures(cluster.collect()))).not.toContain("no outage");
  const data = { ...cluster.collect(), from_ms: 0 };
  const [node] = data.nodes;
  insert(node, node.transitions[0].wall_ms, { machine: "history", cause: { kind: "restored" } });
  expect(textOf(data)).toMatch(/The records begin at .*, and show no leader before/);
  expect(textOf(data)).not.toContain("no outage");
});

test("does not say that a node failed to respond, or that a supplied journal is missing", () => {
  const cluster = new RecordedCluster();
  const [follower] = cluster.sim.others(cluster.sim.leader());
  const copy = cluster.collect().nodes.find(({ id }) => id === follower.id);
  cluster.write(4_000);
  restart(cluster, follower);
  const data = cluster.collect();
  const nodes = data.nodes.map((node) => ({
    ...(node.id === copy.id ? copy : node),
    responded: false,
  }));
  expect(textOf({ ...data, nodes })).toContain(`Node ${copy.id} stopped`);
  expect(textOf({ ...data, nodes })).not.toMatch(/not respond|node responded|missing for/);
});

test("does not date an expiry before its record, and marks an uncertain second", () => {
  const cluster = new RecordedCluster({ nodes: 1 });
  cluster.write(2_000);
  const data = cluster.collect();
  const expiredMs = Math.floor(cluster.nowMs / 1_000) * 1_000 - 950;
  insert(data.nodes[0], expiredMs, { machine: "certificate/peer", to: "expired" });
  expect(textOf(data)).toContain(`from about ${formatTime(expiredMs)}`);
  expect(formatMoment(around(5_100, 250))).toBe("at about 00:00:05");
  expect(formatMoment(around(5_500, 250))).toBe("at 00:00:05");
});

test("does not attribute an outage to a fault that ended long before it", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const leader = sim.leader();
  const [first, second] = sim.others(leader);
  sim.kill(first);
  cluster.write(2_000);
  sim.kill(leader);
  cluster.write(1_600);
  sim.kill(second);
  sim.boot(leader);
  cluster.write(6_000);
  const [outage, ...others] = writeStory(cluster.collect()).incidents.filter(
    ({ outages }) => outages.length > 0,
  );
  expect([outage.kind, others]).toEqual(["unexplained", []]);
  expect(outage.text).toMatch(new RegExp(`overlaps these incidents: .*node ${second.id} was kil`));
});

test("names the nodes that a recovery removed, although a new member starts with them", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  for (const node of sim.nodes) sim.kill(node);
  cluster.recover(sim.nodes[0]);
  sim.boot(sim.nodes[0]);
  cluster.write(1_000);
  const data = cluster.collect();
  const founding = data.nodes[0].transitions.find(({ machine }) => machine === "membership");
  const transitions = [{ ...founding, node: 4, wall_ms: cluster.nowMs }];
  const nodes = [...data.nodes, { ...data.nodes[0], id: 4, transitions }];
  expect(textOf({ ...data, nodes })).toContain("The recovery removed nodes 2 and 3.");
  expect(textOf(data)).not.toContain("rival");
});

test.each([
  ["kept running", 0, 2],
  ["came back", 2, 2],
  ["came back without a quorum", 2, 1],
])("reports whether removed nodes that %s formed a rival cluster", (_, killed, running) => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const [survivor] = sim.others(sim.leader());
  const lost = sim.others(survivor);
  for (const node of [survivor, ...lost.slice(0, killed)]) sim.kill(node);
  cluster.write(2_000);
  cluster.recover(survivor);
  sim.isolate(survivor);
  sim.boot(survivor);
  const recoveredMs = cluster.nowMs;
  for (const node of lost.slice(0, Math.min(killed, running))) sim.boot(node);
  cluster.write(8_000);
  const stoppedMs = cluster.nowMs;
  for (const node of lost.slice(0, running)) cluster.shutDown(node);
  cluster.write(2_000);
  const data = cluster.collect();
  const rival = /led a rival cluster from about (\S+) until at least (\S+),/;
  const [, from, to] = rival.exec(textOf(data)) ?? [];
  if (running < 2) return expect(from).toBeUndefined();
  const times = [formatTime(recoveredMs), from, formatTime(stoppedMs), to];
  expect(from).toBeString();
  expect(times.toSorted()).toEqual(times);
  // The window must include the rival, but not the recovery.
  expect(textOf({ ...data, from_ms: stoppedMs - 1_000 })).toMatch(rival);
  expect(textOf({ ...data, from_ms: data.to_ms - 500 })).not.toMatch(rival);
});

test("does not count the time in which a peer was down as part of a cut", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const leader = sim.leader();
  sim.isolate(leader);
  cluster.write(5_000);
  const successor = sim.others(leader).find(({ running }) => running.actor.raft.context.leadership);
  sim.kill(successor);
  cluster.write(2_000);
  sim.heal();
  const healedMs = cluster.nowMs;
  cluster.write(8_000);
  sim.boot(successor);
  cluster.write(4_000);
  const cuts = writeStory(cluster.collect()).incidents.filter(({ kind }) => kind === "cut_off");
  expect(cuts).toHaveLength(1);
  expect(cuts[0].to_ms).toBeLessThan(healedMs + 3_500);
});

test("reports a kill once if the node froze just after its last record", () => {
  const cluster = new RecordedCluster();
  const leader = cluster.sim.leader();
  cluster.sim.pause(leader);
  const pausedMs = cluster.nowMs;
  cluster.write(5_000);
  cluster.sim.kill(leader);
  cluster.write(3_000);
  cluster.sim.boot(leader);
  cluster.write(3_000);
  const data = cluster.collect();
  const { transitions } = data.nodes.find(({ id }) => id === leader.id);
  transitions.findLast(({ wall_ms }) => wall_ms <= pausedMs).wall_ms = pausedMs;
  expect(writeStory(data).incidents.map(({ kind }) => kind)).toEqual(["killed"]);
});
