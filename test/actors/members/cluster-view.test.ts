import { describe, expect, test } from "bun:test";
import type { LinkStatus } from "../../../src/actors/links/transport";
import { ClusterView } from "../../../src/actors/members/cluster-view";
import type { NodeReport } from "../../../src/model/messages";
import { logIndex, type NodeId, nodeId, term } from "../../../src/model/types";
import { simulate } from "../../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { helloOf } from "../../codec/hello-fixture";
import { inspect } from "../../support/inspect";
import { waitingWorld } from "../waiting-world";

const [ONE, TWO, THREE] = [nodeId(1), nodeId(2), nodeId(3)];
const ELECTION_TIMEOUT_MS = 500;

const reportOf = (index: number): NodeReport => ({
  role: "Follower",
  term: term(4),
  commitIndex: logIndex(index),
  appliedIndex: logIndex(index),
  lastLogIndex: logIndex(index),
  snapshotIndex: null,
  installing: null,
});

const statusOf = (view: ClusterView) => new Promise((done) => view.status(Infinity, done));

/** Node 1 of three, which follows node 2. */
function follower(): SimulatedNode {
  const sim = simulate({ seed: "cluster view", nodes: 3 });
  if (sim.leader().id !== TWO) sim.transfer(TWO).wait();
  sim.run(1000);
  return sim.node(ONE);
}

/** A view of a real node's state. The test controls its clock and links, and the peers' reports. */
function viewing(node = follower()) {
  const { world, parts } = waitingWorld();
  const { context, levels, raft } = inspect(node);
  const { identity, projection } = node.running;
  const links: LinkStatus[] = [];
  const view = new ClusterView({
    lag: { isReplaying: false },
    ...parts,
    transport: { links: () => links },
    identity: { ...identity, configured: "own:9080" },
    apiAddress: "one:8080",
    etcdUrl: null,
    electionTimeoutMs: ELECTION_TIMEOUT_MS,
    raft,
    projection,
    levels,
  });
  const answerFrom = (peer: NodeId, index: number) => {
    const id = world.sentRequests.find(({ to }) => to === peer)?.id ?? 0;
    world.requests.onResponse(peer, id, { type: "report", report: reportOf(index) });
  };
  return { world, view, links, answerFrom, context };
}

describe("the cluster view", () => {
  test("initially contains only this node", () => {
    const { view } = viewing();
    expect([ONE, TWO].map((id) => view.isHealthy(id))).toEqual([true, false]);
    expect([ONE, TWO].map((id) => view.apiAddressOf(id))).toEqual(["one:8080", null]);
    expect(view.quorum()).toEqual({ voters: 3, needed: 2, reachable: 1 });
  });

  test("reports a peer as healthy for two election timeouts after its last message", () => {
    const { view, world } = viewing();
    view.lastContactMs.set(TWO, world.clock.nowMs());
    world.clock.advance(2 * ELECTION_TIMEOUT_MS);
    expect(view.quorum().reachable).toBe(2);
    world.clock.advance(1);
    expect(view.quorum().reachable).toBe(1);
  });

  test("reports a peer as unreachable if only its inbound link works", () => {
    const { links, view, world } = viewing();
    const unsaid = { reason: null, apiAddress: null, refusal: null };
    const link = { peer: TWO, address: "two:9080", hasInbound: true, ...unsaid } as const;
    const isReachable = () => {
      view.lastContactMs.set(TWO, world.clock.nowMs());
      return view.reachable().includes(TWO);
    };
    links[0] = { ...link, state: "open", aliveMs: world.clock.nowMs() };
    expect(isReachable()).toBe(true);
    links[0] = { ...link, state: "backoff", aliveMs: world.clock.nowMs() };
    expect(isReachable()).toBe(true);
    world.clock.advance(2 * ELECTION_TIMEOUT_MS + 1);
    expect(isReachable()).toBe(false);
    links[0] = { ...link, state: "connecting", aliveMs: null };
    expect(isReachable()).toBe(false);
  });

  test("uses the API address from a peer's latest handshake", () => {
    const { view } = viewing();
    view.onPeerHello(helloOf(2, { apiAddress: "two:8080" }));
    expect([view.apiAddressOf(TWO), view.isHealthy(TWO)]).toEqual(["two:8080", true]);
  });
});

describe("the cluster status", () => {
  test("contains timely reports, and null for peers that never replied", async () => {
    const { answerFrom, context, view, world } = viewing();
    const pending = statusOf(view);
    world.clock.advance(100);
    view.lastContactMs.set(TWO, world.clock.nowMs());
    answerFrom(TWO, 7);
    world.clock.advance(1000);
    const { leaderId, nodes, quorum, term: currentTerm } = await pending;
    expect([leaderId, quorum.needed, currentTerm]).toEqual([TWO, 2, context.currentTerm]);
    expect(
      nodes.map(({ id, commitIndex, lastContactMs }) => [id, commitIndex, lastContactMs]),
    ).toEqual([
      [ONE, context.commitIndex, 0],
      [TWO, logIndex(7), world.limits.reportTimeoutMs - 100],
      [THREE, null, null],
    ]);
  });

  test("keeps the last report of an unresponsive peer", async () => {
    const { answerFrom, context, view, world } = viewing();
    const first = statusOf(view);
    answerFrom(TWO, 7);
    answerFrom(THREE, 6);
    await first;
    world.isLinkOpen = false;
    const { nodes } = await statusOf(view);
    expect(nodes.map(({ commitIndex }) => commitIndex)).toEqual([context.commitIndex, 7, 6]);
  });

  test("completes immediately when the node stops", async () => {
    const { context, view, world } = viewing();
    const pending = statusOf(view);
    world.requests.stop();
    expect((await pending).nodes.map(({ commitIndex }) => commitIndex)).toEqual([
      context.commitIndex,
      null,
      null,
    ]);
  });

  test("lists this node before its log contains it", async () => {
    const { view, world } = viewing(simulate({ seed: "cluster view", nodes: 2 }).join());
    const status = statusOf(view);
    world.clock.advance(world.limits.reportTimeoutMs);
    const { nodes, quorum } = await status;
    expect(nodes.map(({ id }) => id)).toEqual([ONE, TWO, THREE]);
    expect(nodes[2]).toMatchObject({ peerAddress: "own:9080", voter: false, healthy: true });
    expect(quorum).toEqual({ voters: 2, needed: 2, reachable: 0 });
  });
});
