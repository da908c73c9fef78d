/** Tests how a full disk is explained on a leader and on a follower. */
import { describe, expect, test } from "bun:test";
import { incarnation, logIndex, nodeId, term } from "../../src/model/types";
import { explain } from "../../src/observe/why/why";
import { diskOf } from "../machines/raft/raft-fixtures";
import { evidence, leading } from "./evidence";
import { healthyDiagnostics } from "./static-diagnostics";
import { WatchedCluster } from "./watched-cluster";

describe("a leader whose own disk is full", () => {
  const disk = { ...healthyDiagnostics().disk, hasFreeSpace: false };
  const met = {
    incarnation: incarnation(1),
    diskId: diskOf(2),
    lastLogIndex: logIndex(5),
    lastLogTerm: term(3),
    peerAddress: null,
  };
  const others = [nodeId(2), nodeId(3)];
  /** Both peers are reachable, and the given nodes have full disks. */
  const whileLeading = (state: string, ...full: readonly number[]) => {
    const { leadership } = leading([5, 5]).context;
    const leader = leading([5, 5], {
      fullDisks: new Set(full.map(nodeId)),
      leadership: leadership && { ...leadership, responded: new Set(others) },
      lastTransfer:
        state === "leader.transferring" ? { to: 3, cause: "disk_full", checks: 0 } : null,
      peers: new Map(others.map((id) => [id, met])),
    });
    return explain(evidence({ ...leader, disk }, { state }));
  };
  const says = (about: string, { facts }: ReturnType<typeof explain>) =>
    facts.find((fact) => fact.about === about)?.says;

  test("announces a leadership transfer if other voters have free space", () => {
    expect(says("disk", whileLeading("leader.serving", 1))).toBe(
      "the disk of this node is full: the reserved space is in use; it " +
        "will soon transfer leadership",
    );
  });
  test("remains the leader if no other voter can replace it", () => {
    expect(says("disk", whileLeading("leader.serving", 1, 2))).toBe(
      "the disk of this node is full: the reserved space is in use; it " +
        "remains the leader because no " +
        "voter with free space could replace it",
    );
  });
  test("reports the full disk during the transfer", () => {
    const { summary } = whileLeading("leader.transferring", 1);
    expect(summary).toMatch(
      /^this node is transferring leadership to node 3, for .*, because its disk is full: writes w/,
    );
  });
});

test("a follower with a full disk does not reject writes itself", () => {
  const { disk } = healthyDiagnostics();
  const { facts, writes } = explain(
    evidence({ disk: { ...disk, hasFreeSpace: false, isFull: true } }),
  );
  expect(writes.code).toBe("flowing");
  expect(facts.find(({ about }) => about === "disk")?.says).toBe(
    "the disk of this node is completely full",
  );
});

test("the transitions and the log name a full disk as the reason for a transfer", () => {
  const lines: unknown[] = [];
  const cluster = new WatchedCluster({
    seed: 1,
    nodes: 3,
    onLogLine: (_, __, line, facts) => lines.push([line, facts]),
  });
  const { sim } = cluster;
  const full = sim.leader();
  sim.run(1000);
  full.disk.capacityBytes = full.disk.usedBytes;
  while (sim.leader() === full) sim.set("key", "x".repeat(500), { on: full }).wait();
  const successor = sim.leader();
  const says = `transfers leadership to node ${successor.id}: its own disk is full`;
  expect(cluster.transitions(full, "raft").map(({ reason }) => reason)).toContain(says);
  expect(lines).toContainEqual([
    `this node is transferring leadership to node ${successor.id}`,
    { term: 1, cause: says },
  ]);
  sim.run(1000);
  expect(cluster.why(full).summary).toBe(
    "the disk of this node is full: the reserved space is in use",
  );
  expect(cluster.why(successor).summary).toStartWith(`the disk of node ${full.id} is full`);
});

test("followers do not report a former leader's disk as full after space is freed", () => {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3 });
  const { sim } = cluster;
  const first = sim.leader();
  const fill = ({ disk }: typeof first) => {
    disk.capacityBytes = disk.usedBytes;
  };
  const set = () => sim.set("key", "x".repeat(500)).wait();
  sim.run(1000);
  fill(first);
  while (sim.leader() === first) set();
  first.disk.capacityBytes = Number.POSITIVE_INFINITY;
  sim.run(3000);
  const [other = first] = sim.others(sim.leader()).filter((node) => node !== first);
  fill(other);
  while (other.running?.log.hasFreeSpace) set();
  sim.run(1000);
  expect(cluster.why(other).writes.code).toBe("flowing");
  set();
});
