/** Tests the sequences of transitions that a simulated cluster records. */
import { expect, test } from "bun:test";
import { WatchedCluster } from "./watched-cluster";

test("records the transitions from startup through a failover", () => {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3 });
  const { sim } = cluster;
  const first = sim.leader();
  sim.set("a", "1").wait();
  sim.kill(first);
  sim.leader({ except: [first] });
  sim.run(500);
  const lost = "lost its connections to the leader, node 2, and cannot reconnect";
  expect(cluster.story("raft")).toEqual([
    "node 1 raft: · → follower.awaiting, a node starts as a follower, in term 0",
    "node 2 raft: · → follower.awaiting, a node starts as a follower, in term 0",
    "node 3 raft: · → follower.awaiting, a node starts as a follower, in term 0",
    "node 2 raft: follower.awaiting → preCandidate, had no contact with a leader for 204 ms",
    "node 2 raft: preCandidate → candidate, 2 of 3 voters (nodes 2 and 3) would elect this node",
    "node 2 raft: candidate → leader.serving, won term 1 with 2 of 3 votes (nodes 1 and 2)",
    "node 3 raft: follower.awaiting → follower.leased, node 2 is the leader of term 1",
    "node 1 raft: follower.awaiting → follower.leased, node 2 is the leader of term 1",
    `node 1 raft: follower.leased → follower.disconnected, ${lost}`,
    `node 3 raft: follower.leased → follower.disconnected, ${lost}`,
    "node 1 raft: follower.disconnected → preCandidate, had no connection to a leader for 2 ms",
    "node 1 raft: preCandidate → candidate, 2 of 3 voters (nodes 1 and 3) would elect this node",
    "node 3 raft: follower.disconnected → follower.awaiting, voted for node 1 in term 2",
    "node 1 raft: candidate → leader.serving, won term 2 with 2 of 3 votes (nodes 1 and 3)",
    "node 3 raft: follower.awaiting → follower.leased, node 1 is the leader of term 2",
  ]);
  const last = (node: number) => cluster.monitor(node).why().why.lastElection;
  expect(last(1)).toMatchObject({
    term: 2,
    leaderId: 1,
    says: `this node won term 2 with 2 of 3 votes (nodes 1 and 3), because this node ${lost}`,
  });
  expect(last(3)?.says).toBe(`node 1 was elected in term 2, because this node ${lost}`);
  const lastAfterRestart = () => {
    sim.boot(first);
    sim.run(1000);
    const says = last(first.id)?.says;
    sim.kill(first);
    return says;
  };
  const leads = "node 1 was elected in term 2";
  expect(lastAfterRestart()).toBe(`${leads}; this node did not vote in that election`);
  expect(lastAfterRestart()).toBe(`${leads}; its election began before this node started`);
});

test("records a leadership transfer, a partitioned leader and membership changes", () => {
  const cluster = new WatchedCluster({ seed: 3, nodes: 3 });
  const { sim } = cluster;
  const first = sim.leader();
  sim.run(500);
  const second = sim.node(sim.transfer(null).wait());
  sim.run(500);
  sim.isolate(second);
  sim.run(1000);
  const third = sim.leader({ except: [second] });
  sim.heal();
  sim.run(1000);
  const fourth = sim.join();
  sim.addMember(fourth).wait();
  sim.run(2000);
  sim.removeMember(third, { on: fourth }).wait();
  sim.run(1000);
  const transitions = (node: number) =>
    cluster.transitions(node, "raft").map(({ from, reason, to }) => [from, to, reason]);
  expect(transitions(first.id)).toContainEqual([
    "leader.serving",
    "leader.transferring",
    `transfers leadership to node ${second.id}`,
  ]);
  expect(transitions(second.id)).toContainEqual([
    "follower.leased",
    "candidate",
    `node ${first.id} transfers leadership to this node`,
  ]);
  expect(transitions(second.id)).toContainEqual([
    "leader.serving",
    "follower.awaiting",
    `had contact with 1 of 3 voters (node ${second.id}) within 150 ms, 2 needed`,
  ]);
  const removal = ["accepts no requests until its own removal is committed"];
  expect(transitions(third.id)).toContainEqual(["leader.serving", "leader.leaving", ...removal]);
  expect(transitions(third.id)).toContainEqual([
    "leader.leaving",
    "follower.awaiting",
    "the removal of this node is committed",
  ]);
  const members = cluster.transitions(fourth, "membership").map(({ reason }) => reason);
  expect(members.join("\n")).toMatch(
    /voters: nodes 1, 2 and 3; learners: node 4 .*voters: nodes 1, 2, 3 and 4 \(entry \d+, not c/s,
  );
});

test("reports a vote in the first election, and no cause for an election that it missed", () => {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3 });
  const { sim } = cluster;
  const first = sim.leader();
  sim.run(500);
  expect(cluster.why(first).lastElection?.says).toContain("votes (nodes 1 and 2)");
  expect(cluster.why(1).lastElection?.says).toBe(
    "node 2 was elected in term 1; this node voted for node 2",
  );
  sim.isolate(first);
  const second = sim.leader({ except: [first] });
  sim.run(5_000);
  sim.heal();
  sim.run(4_000);
  expect(cluster.why(first).lastElection?.says).toBe(
    `node ${second.id} was elected in term 2; this node did not vote in that election`,
  );
});

test("does not blame an election on a much earlier gap in heartbeats", () => {
  const cluster = new WatchedCluster({ seed: 2, nodes: 3 });
  const { sim } = cluster;
  const leader = sim.leader();
  const [one = leader] = sim.others(leader);
  sim.run(500);
  sim.cut(leader, one);
  sim.until(() => cluster.transitions(one, "raft").at(-1)?.to === "follower.awaiting");
  sim.heal();
  sim.run(500);
  expect(cluster.transitions(one, "raft").at(-1)?.to).toBe("follower.leased");
  const [successor = leader] = sim.others(leader, one);
  sim.transfer(successor).wait();
  sim.run(500);
  expect(cluster.why(one).lastElection?.says).toMatch(
    /^node (\d) was elected in term \d, because this node voted for node \1 in term \d, to which/,
  );
});

test("records each step of a follower's catch-up from a snapshot", () => {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3, snapshotEntries: 20 });
  const { sim } = cluster;
  const leader = sim.leader();
  const [away = leader] = sim.others(leader);
  sim.run(200);
  sim.kill(away);
  // A leader retains its log for a follower that responded recently.
  sim.run(2000);
  for (let count = 0; count < 160; count++) sim.set(`key ${count}`, "value").wait();
  sim.boot(away);
  sim.until(() => sim.isAgreed);
  sim.run(200);
  const replicator = cluster.transitions(leader, `replicator/${away.id}`);
  const states = replicator.map(({ to }) => to);
  expect(states).toEqual([
    ...["probe.waiting", "replicate", "probe.idle", "probe.waiting"],
    ...["snapshot.probing", "snapshot.streaming", "replicate"],
  ]);
  const [behind, , done] = replicator.slice(-3);
  expect(behind?.reason).toMatch(
    /^node \d needs entries up to index \d+, which are deleted: sending the s/,
  );
  expect(done?.reason).toMatch(/^node \d has the snapshot: its log continues after index \d+$/);
  const compaction = cluster.transitions(leader, "compaction").map(({ to }) => to);
  expect(compaction.slice(0, 6)).toEqual([
    ...["idle", "snapshotting.aligning", "snapshotting.writing"],
    ...["publishing.syncing", "publishing.naming", "truncating"],
  ]);
});

test("transitions survive a restart, and their sequence numbers continue", () => {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3 });
  const { sim } = cluster;
  const leader = sim.leader();
  sim.run(500);
  const before = cluster.transitions(leader);
  sim.kill(leader);
  sim.boot(leader);
  sim.run(500);
  const after = cluster.transitions(leader);
  expect(after.slice(0, before.length)).toEqual([...before]);
  expect(after.map(({ seq }) => seq)).toEqual(after.map((_, place) => place + 1));
  expect(after[before.length]).toMatchObject({ machine: "process", event: "alive" });
  expect(after[before.length + 1]).toMatchObject({
    machine: "recovery",
    event: "started",
    reason: expect.stringMatching(/^start 2, after a crash or kill: found \d+ log /),
  });
});

test("a healthy cluster records no transitions", () => {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3, streams: true });
  const { sim } = cluster;
  const counts = () => sim.nodes.map((node) => cluster.transitions(node).length);
  sim.leader();
  sim.run(500);
  const before = counts();
  for (let count = 0; count < 20; count++) sim.set("key", `${count}`).wait();
  // The links exchange pings during this time.
  sim.run(2500);
  expect(counts()).toEqual(before);
});
