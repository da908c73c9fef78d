/** Tests that `why` names slow hardware, with and without a leader. */
import { expect, test } from "bun:test";
import type { LinkStatus } from "../../src/actors/links/transport";
import { explain } from "../../src/observe/why/why";
import { evidence, leading } from "./evidence";
import { healthyDiagnostics } from "./static-diagnostics";
import { WatchedCluster } from "./watched-cluster";

test("why names the disk during an election, when only votes are synced", () => {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3, streams: true });
  const { sim } = cluster;
  const leader = sim.leader();
  sim.run(3_000);
  const others = sim.others(leader);
  for (const { disk } of others) disk.syncDelayMs = () => 5_000;
  sim.kill(leader);
  sim.run(3_000);
  expect(others.map((node) => cluster.why(node).summary).join("\n")).toMatch(
    /^no leader: .*; the disk of this node has not completed a write for [\d.]+ s$/m,
  );
});

/** The peers of a node whose link to node 2 has these measurements. */
const peersWith = (measured: Partial<LinkStatus>) =>
  healthyDiagnostics({}).peers.map((peer) =>
    peer.id === 2 ? { ...peer, link: { ...peer.link, ...measured } } : peer,
  );

test.each([
  [{ roundTripMs: 1_000 }, "round trips to node 2 are slow: they take 1 s"],
  [{ inboundBytesPerSecond: 125_000 }, "the link from node 2 is slow: it carries 1 Mbit/s"],
  [{ outboundBytesPerSecond: 62_000 }, "the link to node 2 is slow: it carries 0.5 Mbit/s"],
])("why names a link with %j", (measured, says) => {
  const peers = peersWith(measured);
  expect(explain(evidence({ peers }))).toMatchObject({ ok: false, summary: says });
  const { summary } = explain(evidence({ peers, leaderId: null }));
  expect(summary).toStartWith("no leader: ");
  expect(summary).toEndWith(`; ${says}`);
});

test("why accepts round trips that the election timeout allows for", () => {
  expect(explain(evidence({ peers: peersWith({ roundTripMs: 250 }) })).ok).toBe(true);
  const timing = { ...healthyDiagnostics({}).timing, electionTimeoutMs: 5_000 };
  expect(explain(evidence({ peers: peersWith({ roundTripMs: 1_000 }), timing })).ok).toBe(true);
});

test.each([
  [{}, "slow_disk"],
  [{ roundTripMs: 1_000 }, "in_step"],
  [{ outboundBytesPerSecond: 125_000 }, "slow_link"],
])("a follower that is 1.5 s late on a link with %j is %s", (measured, code) => {
  const diagnostics = { ...leading([5, 5]), peers: peersWith(measured) };
  const { followers } = explain(evidence(diagnostics, { stalledForMs: () => 1_500 }));
  expect(followers[0]?.code).toBe(code);
});

test.each([
  [{ latencyMs: 500, bytesPerMs: 1e6 }, /^round trips to node \d are slow: they take 1 s$/],
  [
    { latencyMs: 1, bytesPerMs: 125 },
    /^the link (to|from) node \d is slow: it carries (1|1.1|0.9\d) Mbit/,
  ],
  [{ latencyMs: 20, bytesPerMs: 12_500 }, /^all is well/],
])("every node measures links with %j", (speed, summary) => {
  const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };
  const cluster = new WatchedCluster({ seed: 1, nodes: 3, streams: true, timing });
  const { sim } = cluster;
  const on = sim.leader();
  sim.cluster.network.speedOf = () => speed;
  sim.run(10_000);
  sim.set("key", "x".repeat(200_000), { on, timeoutMs: 30_000 }).wait();
  sim.run(4_000);
  for (const node of sim.nodes) expect(cluster.why(node).summary).toMatch(summary);
});
