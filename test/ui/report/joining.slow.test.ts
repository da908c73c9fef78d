/** Reports on clusters whose new nodes have dialed founders that had already left. */
import { beforeAll, describe, expect, test } from "bun:test";
import type { Transition } from "../../../src/client/index";
import type { ReportData } from "../../../src/ui/report/data";
import { withFormerMembers } from "../../../src/ui/report/page/history";
import { writeStory } from "../../../src/ui/report/story/story";
import { RecordedCluster } from "./recorded-cluster";

const textOf = (data: ReportData): string =>
  writeStory(data)
    .incidents.map(({ text }) => text)
    .join("\n");

const kindsOf = (data: ReportData) => writeStory(data).incidents.map(({ kind }) => kind);

const keepRecords = (data: ReportData, isKept: (record: Transition) => boolean): ReportData => ({
  ...data,
  nodes: data.nodes.map((node) => ({ ...node, transitions: node.transitions.filter(isKept) })),
});

function idleCluster(named = false): RecordedCluster {
  const cluster = new RecordedCluster({ named });
  cluster.isIdle = true;
  return cluster;
}

describe("after an idle cluster has replaced every founder", () => {
  let data: ReportData;
  let leader: number;
  let transferMs: number;
  let founders: readonly number[];

  beforeAll(() => {
    const cluster = idleCluster();
    const { sim } = cluster;
    const old = sim.leader();
    const followers = sim.others(old);
    [leader, founders] = [old.id, sim.nodes.map(({ id }) => id)];
    for (const node of followers) cluster.discard(node);
    // The new nodes cannot reach the followers, which are a majority of the founders.
    const [successor] = [cluster.grow(), cluster.grow()];
    cluster.write(8_000);
    transferMs = cluster.nowMs;
    sim.transfer(successor).wait();
    cluster.write(1_000);
    cluster.discard(old);
    cluster.write(1_000);
    cluster.grow();
    cluster.write(1_000);
    data = cluster.collect();
  });

  test("no founder is said to have stopped", () => {
    expect(textOf(data)).not.toMatch(/stopped|no recorded return/);
    const newest = { ...data, nodes: data.nodes.slice(-1) };
    expect(textOf(newest)).not.toMatch(/stopped|no recorded return/);
  });

  test("the transfer has its true time", () => {
    const transfers = writeStory(data).incidents.filter(({ kind }) => kind === "transfer");
    expect(transfers).toMatchObject([{ nodes: [leader] }]);
    expect(Math.abs(transfers[0].from_ms - transferMs)).toBeLessThan(300);
  });

  test("no outage is longer than the transfer", () => {
    const outages = writeStory(data).incidents.flatMap((incident) => incident.outages);
    expect(outages).toHaveLength(1);
    expect(outages[0].max_ms).toBeLessThan(1_000);
  });

  test("the summary says that the records begin after the cluster did", () => {
    expect(writeStory({ ...data, from_ms: 0 }).sentences[0]).toContain("nothing earlier is known");
    const recent = writeStory({ ...data, from_ms: transferMs });
    expect(recent.sentences[0]).not.toContain("nothing earlier is known");
  });

  test("no founder is blamed wherever the oldest retained record is", () => {
    for (const node of data.nodes) {
      for (const { seq } of node.transitions) {
        const rest = keepRecords({ ...data, nodes: [node] }, (record) => record.seq >= seq);
        expect(textOf(rest), `node ${node.id} from ${seq}`).not.toMatch(/stopped|recorded return/);
      }
    }
  });

  test("the timeline has no row for a founder that left before the records begin", () => {
    const all = data.nodes.flatMap(({ transitions }) => transitions);
    all.sort((a, b) => a.wall_ms - b.wall_ms);
    const rows = withFormerMembers(data.nodes, all, { fromMs: 0, toMs: data.to_ms });
    expect(rows.map(({ id }) => id).filter((id) => founders.includes(id))).toEqual([leader]);
  });
});

test("a healthy leader is not blamed for the founder whose name it has", () => {
  const cluster = idleCluster(true);
  const { sim } = cluster;
  for (const node of sim.nodes) {
    sim.kill(node);
    node.disk.erase();
    sim.boot(node);
    cluster.writeUntil(() => node.running !== null);
    cluster.write(2_000);
  }
  const from_ms = cluster.nowMs;
  cluster.write(1_000);
  const { incidents, sentences } = writeStory({ ...cluster.collect(), from_ms });
  expect(incidents.map(({ text }) => text)).toEqual([]);
  expect(sentences[0]).toContain(`Node ${sim.leader().name} was the leader throughout`);
});

test("removing two leaders in a row explains the elections without their journals", () => {
  const cluster = new RecordedCluster({ nodes: 5 });
  cluster.write(1_000);
  expect(writeStory({ ...cluster.collect(), from_ms: 0 }).sentences[0]).not.toContain("earlier is");
  for (const _ of [1, 2]) {
    cluster.discard(cluster.sim.leader());
    cluster.write(1_000);
  }
  const { incidents } = writeStory(cluster.collect());
  expect(incidents.map(({ kind }) => kind)).toEqual(["membership"]);
  expect(incidents[0].outages).toHaveLength(2);
});

test("a member that is down while a node joins is reported from that node's journal", () => {
  const cluster = new RecordedCluster({ nodes: 5 });
  const [down] = cluster.sim.others(cluster.sim.leader());
  cluster.sim.kill(down);
  const { id } = cluster.grow();
  cluster.write(1_000);
  const { incidents } = writeStory(keepRecords(cluster.collect(), ({ node }) => node === id));
  expect(incidents.filter(({ kind }) => kind === "exited")).toMatchObject([{ nodes: [down.id] }]);
});

test("a node that joins after a recovery does not bring back the lost nodes", () => {
  const cluster = idleCluster();
  const { sim } = cluster;
  const survivor = sim.leader();
  for (const node of sim.others(survivor)) {
    sim.kill(node);
    cluster.discarded.add(node);
  }
  cluster.write(1_000);
  cluster.shutDown(survivor);
  cluster.recover(survivor);
  sim.boot(survivor);
  cluster.write(2_000);
  const from_ms = cluster.nowMs;
  cluster.grow();
  cluster.write(1_000);
  expect(textOf(cluster.collect())).toMatch(/The recovery removed nodes \d and \d/);
  expect(kindsOf({ ...cluster.collect(), from_ms })).toEqual(["membership"]);
  cluster.discard(survivor);
  expect(textOf(cluster.collect())).not.toMatch(/stopped|no recorded return/);
});

describe("if the journals have dropped the earlier memberships", () => {
  const since = (cluster: RecordedCluster, fromMs: number): ReportData =>
    keepRecords({ ...cluster.collect(), from_ms: fromMs }, ({ wall_ms }) => wall_ms >= fromMs);

  test("a node that replaces itself is reported, and no earlier removal is", () => {
    const cluster = idleCluster(true);
    const { sim } = cluster;
    const [founder, wiped] = sim.others(sim.leader());
    cluster.grow();
    cluster.discard(founder);
    cluster.write(1_000);
    const fromMs = cluster.nowMs;
    sim.kill(wiped);
    wiped.disk.erase();
    sim.boot(wiped);
    cluster.writeUntil(() => wiped.running !== null);
    cluster.write(2_000);
    const { incidents } = writeStory(since(cluster, fromMs));
    expect(incidents.map(({ kind }) => kind)).toContain("disk_replaced");
    expect(incidents.flatMap(({ nodes }) => nodes)).not.toContain(founder.id);
  });

  test("the absence of a node ends with its removal", () => {
    const cluster = idleCluster();
    const [follower] = cluster.sim.others(cluster.sim.leader());
    const fromMs = cluster.nowMs;
    cluster.sim.kill(follower);
    cluster.write(5_000);
    cluster.discard(follower);
    cluster.write(1_000);
    expect(textOf(since(cluster, fromMs))).toContain("had no recorded return, and had left by");
    expect(kindsOf({ ...since(cluster, fromMs), from_ms: cluster.nowMs - 500 })).toEqual([]);
  });
});
