/** The host of the enrollment machine, with a scripted peer and a node that only records calls. */
import { expect, test } from "bun:test";
import { Enrollment } from "../../../src/actors/enrollment/enrollment.actor";
import { inquire, serveInquiries } from "../../../src/actors/links/inquiries";
import { defaultLinkLimits } from "../../../src/actors/links/link-environment";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { toFoundingSetup } from "../../../src/simulation/node/enrollment";
import {
  IDENTITY_FILE,
  missingIdentity,
  writeIdentity,
} from "../../../src/store/directory/identity";
import { FakeClock } from "../../support/fake-clock";
import { recordingLogger } from "../../support/recording-logger";
import { MemoryNetwork } from "../links/memory-network";

const [SELF, PEER] = ["a", "b"].map((name) => ({ name, address: `${name}:1` }));
const voter = { id: 2, name: "b", peerAddress: PEER.address, diskId: "disk b" };
const FOUNDERS = { voters: [voter], learners: [], removed: [] };
const NO_PEER = "all peers answer that they are empty (b at b:1: connection refused)";

/** Node "a" starts with an empty directory. `startPeer` starts "b", which leads a cluster. */
function applying(rules = {}) {
  const clock = new FakeClock();
  const network = new MemoryNetwork(clock, 1);
  const scheduleFlush = (flush: () => void) => clock.defer(flush);
  const links = { clock, network, limits: defaultLinkLimits, scheduleFlush };
  const files = new SimulatedDisk().mount(clock);
  const { logger, take } = recordingLogger();
  const enrollment = new Enrollment({
    ...{ naming: { ...SELF, peers: [SELF, PEER] }, listen: SELF.address, files, links, logger },
    ...{ clusterToken: "", token: null, diskSeed: "0".repeat(24) },
    ...toFoundingSetup({ findObjection: (done) => done(null), ...rules }),
    startNode: (id) => logger("call", `start ${id}`),
    stopNode: (done) => clock.defer(done) ?? logger("call", "stop"),
    onWaiting: (reason) => logger("call", reason),
  });
  const peer = { learners: [], refusal: null, nextId: 3 };
  const onInquiry = ({ diskId, kind, name }, reply) => {
    if (kind === "enroll" && peer.refusal) return reply(peer.refusal);
    const learner = { id: peer.nextId, name, peerAddress: SELF.address, diskId, stays: false };
    if (kind === "enroll") Object.assign(peer, { learners: [learner], nextId: peer.nextId + 1 });
    const committed = { ...FOUNDERS, learners: peer.learners };
    const state = { nodeId: 2, diskId: "disk b", clusterId: "c", hasLeader: true };
    reply({ kind: "member", ...state, founders: FOUNDERS, committed, committedIndex: 1 });
  };
  const startPeer = () => serveInquiries(links, PEER.address, { onInquiry });
  /** Returns what the node's peer port says about it. */
  const askState = () => {
    const replies = [];
    const request = { to: SELF, inquiry: { kind: "state", ...PEER }, timeoutMs: 1000 };
    inquire(links, request, ({ kind, reason = kind }) => replies.push(reason));
    clock.settle();
    return replies[0];
  };
  const within = (ms: number) => {
    clock.advance(ms);
    return take();
  };
  enrollment.start();
  return { askState, clock, enrollment, files, peer, startPeer, within };
}

const waiting = (reason: string) => [
  expect.stringMatching(/^warn: waiting to become a member: /),
  expect.stringContaining(reason),
];
const joined = (id: number) => [`info: joining the cluster as node ${id}`, `call: start ${id}`];
const rosterOf = (hadLeader: boolean) => ({
  unformedFounders: () => null,
  hadLeaderRecently: () => hadLeader,
  state: () => ({ clusterId: "c" }),
});

test("each reason to wait is reported once, and the port is handed to the node", () => {
  const { askState, clock, peer, startPeer, within } = applying();
  expect(within(5000)).toEqual(waiting(NO_PEER));
  expect(askState()).toBe("empty");
  startPeer();
  peer.refusal = { kind: "failed", reason: "it is busy" };
  expect(within(5000)).toEqual(waiting("b cannot add this node: it is busy"));
  peer.learners = [{ id: 7, name: "a", peerAddress: SELF.address, diskId: "old", stays: false }];
  peer.refusal = { kind: "removed", name: "b", diskId: "disk b", clusterId: "c" };
  const refused = "b cannot replace node 7 with this node: it is no longer a member";
  expect(within(5000)).toEqual(waiting(refused));
  peer.refusal = null;
  expect(within(5000)).toEqual(joined(3));
  expect([askState(), clock.pending]).toEqual(["connection refused", 0]);
});

test("a stop closes the port and cancels the next attempt", () => {
  const { askState, clock, enrollment, within } = applying();
  within(0);
  enrollment.stop();
  expect([askState(), clock.pending]).toEqual(["connection refused", 0]);
});

test("the observer gets the last 32 steps from before the node started, and all later ones", () => {
  const { enrollment, startPeer, within } = applying();
  within(20_000);
  startPeer();
  within(1000);
  const causes: string[] = [];
  const watch = { enrollment: (_, cause) => causes.push(cause.type ?? cause) };
  enrollment.onNodeStarted(rosterOf(true), watch);
  expect(causes).toHaveLength(33);
  expect(causes.slice(-3)).toEqual(["enrollment.committed", "survey.completed", "node.started"]);
});

test("a node that was removed in its absence sets its data aside and joins again", () => {
  const { askState, enrollment, files, peer, startPeer, within } = applying();
  const stopPeer = startPeer();
  expect(enrollment.onNodeRemoved()).toBe(false);
  expect(within(0)).toEqual(joined(3));
  files.open(IDENTITY_FILE, { create: true });
  enrollment.onNodeStarted(rosterOf(true), null);
  expect([enrollment.onNodeRemoved(), within(0)]).toEqual([false, []]);
  stopPeer();
  enrollment.onNodeStarted(rosterOf(false), null);
  expect(enrollment.onNodeRemoved()).toBe(true);
  expect(within(0)).toEqual([
    ...waiting("it was removed while it was away"),
    "call: stop",
    ...waiting("this node keeps the data of cluster c"),
  ]);
  expect([askState(), enrollment.onNodeRemoved()]).toEqual(["removed", false]);
  peer.learners = [];
  startPeer();
  expect(within(1000)).toEqual([
    expect.stringMatching(/^warn: .*old files as .*removed-/),
    ...joined(4),
  ]);
  expect(files.list()).toEqual([`removed-${IDENTITY_FILE}`]);
});

const identityIn = (clusterId: string) => ({
  ...{ nodeId: 1, clusterId, diskId: "disk a", founders: FOUNDERS },
  ...{ restoredFrom: null, listen: null, configured: null },
});

test.each([false, true])("a node starts from data that appears (with a peer: %p)", (hasPeer) => {
  const { files, peer, startPeer, within } = applying();
  within(1000);
  writeIdentity(files, identityIn("c"));
  if (hasPeer) startPeer();
  expect(within(1000)).toEqual([expect.stringContaining("data has appeared"), "call: start 1"]);
  expect([files.list(), peer.learners]).toEqual([[IDENTITY_FILE], []]);
});

test("an objection is reported to the peers, and does not prevent joining", () => {
  const { askState, startPeer, within } = applying({ findObjection: (done) => done("backups") });
  expect(within(5000)).toEqual(waiting("backups"));
  expect(askState()).toContain("(backups)");
  startPeer();
  expect(within(1000)).toEqual(joined(3));
});

test.each([
  [{ pinnedCluster: "c" }, joined(3)],
  [{ pinnedCluster: "d" }, waiting("no peer is a member of cluster d")],
  [{ mustFound: true }, waiting("`balsa restore` founds a new cluster")],
])("beside cluster c, a node follows the rule %p", (rules, expected) => {
  const { startPeer, within } = applying(rules);
  startPeer();
  expect(within(5000)).toEqual(expected);
});

test("a node that `balsa restore` has started replaces itself if its identity is corrupt", () => {
  const { enrollment, files, startPeer, within } = applying({ mustFound: true });
  writeIdentity(files, identityIn("c"));
  within(1000);
  files.open(IDENTITY_FILE, { create: false }).write(0, new Uint8Array(4));
  enrollment.onNodeFailed(missingIdentity(IDENTITY_FILE));
  startPeer();
  expect(within(5000).slice(-2)).toEqual(joined(3));
});

test("a pinned node rejects the data of another cluster", () => {
  const { files, within } = applying({ pinnedCluster: "c" });
  writeIdentity(files, identityIn("d"));
  expect(() => within(1000)).toThrow("belongs to cluster d, but --cluster-id is c");
  expect(files.list()).toEqual([IDENTITY_FILE]);
});
