/** How soon followers learn of a commit, and how many messages that takes. */
import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { decodePeerMessage } from "../../../src/codec/messages";
import { textToKey } from "../../../src/model/key";
import { NO_ACCOUNT } from "../../../src/model/types";
import { simulate } from "../../../src/simulation";

/** Long enough that a heartbeat cannot explain a prompt result. */
const HEARTBEAT_MS = 2000;

/** Three nodes. `drops` selects commit notifications to lose, as if the leader sent none. */
function cluster(roundTripMs, { drops = false, limits = defaultLimits } = {}) {
  const counts = { entries: 0, notifications: 0, heartbeats: 0, replies: 0 };
  const rounds = new Map();
  const watchReports = [];
  function classify(to, { message }) {
    if (message?.hasWatches !== undefined) watchReports.push(message);
    if (message?.type === "AppendEntriesReply") return "replies";
    if (message?.type !== "AppendEntries") return null;
    const isNewRound = rounds.get(to) !== message.round;
    rounds.set(to, message.round);
    if (message.entries.length > 0) return "entries";
    return isNewRound ? "heartbeats" : "notifications";
  }
  const wrapTransport = (transport) => ({
    ...transport,
    send(to, bytes) {
      const kind = classify(to, decodePeerMessage(bytes));
      if (kind !== null) counts[kind] += 1;
      return (drops && kind === "notifications") || transport.send(to, bytes);
    },
  });
  const timing = { electionTimeoutMs: 3 * HEARTBEAT_MS, heartbeatIntervalMs: HEARTBEAT_MS };
  const sim = simulate({ seed: "commit notifications", nodes: 3, limits, timing, wrapTransport });
  sim.run(30_000);
  sim.cluster.network.clogMs = () => roundTripMs / 2;
  const heartbeats = counts.heartbeats;
  sim.until(() => counts.heartbeats > heartbeats);
  sim.run(2 * roundTripMs + 20);
  for (const kind of Object.keys(counts)) counts[kind] = 0;
  const leader = sim.leader();
  return { sim, counts, leader, watchReports, followers: sim.others(leader) };
}

const put = {
  op: "put",
  key: textToKey("a"),
  value: { kind: "text", text: "1" },
  lease: 0,
  wantsPrevious: true,
};

/** Writes through a node with a transaction whose result the node reads from its own state. */
function transact(node, done) {
  const command = { op: "txn", idempotencyKey: null, compares: [], success: [put], failure: [] };
  const context = { account: NO_ACCOUNT, timeoutMs: 5000 };
  node.running.actor.handle.execute({ kind: "txn", command }, context, done);
}

function roundTripsOfTransaction(options) {
  const { sim, followers } = cluster(100, options);
  sim.set("a", "0").wait();
  const startMs = sim.nowMs;
  let response = null;
  transact(followers[0], (end) => {
    response = end;
  });
  sim.until(() => response !== null);
  expect(response.results).toMatchObject([{ previous: { value: { text: "0" } } }]);
  return Math.round((sim.nowMs - startMs) / 100);
}

test("a transaction through a follower takes two round trips, like a put", () => {
  const { sim, followers } = cluster(100);
  const startMs = sim.nowMs;
  sim.set("a", "0", { on: followers[0] }).wait();
  expect(Math.round((sim.nowMs - startMs) / 100)).toBe(2);
  expect(roundTripsOfTransaction()).toBe(2);
});

test("a transaction does not wait for a heartbeat if the leader sends no notifications", () => {
  expect(roundTripsOfTransaction({ drops: true })).toBeWithin(3, 5);
});

test("followers apply a lone write half a round trip after the leader, and do not respond", () => {
  const { sim, counts, followers } = cluster(100);
  sim.set("a", "1").wait();
  sim.run(60);
  expect(followers.map((node) => sim.textAt(node, "a"))).toEqual(["1", "1"]);
  sim.run(200);
  expect(counts).toEqual({ entries: 2, notifications: 2, heartbeats: 0, replies: 2 });
});

test.each([1, 4, 64])(
  "%d busy clients cause notifications only at the start and end",
  (clients) => {
    const { sim, counts, followers, leader } = cluster(0);
    let left = 50 * clients;
    let active = clients;
    const next = () => {
      if (left-- > 0) transact(leader, next);
      else active -= 1;
    };
    for (let client = 0; client < clients; client++) next();
    sim.until(() => active === 0);
    sim.run(10);
    expect(counts.entries).toBeGreaterThanOrEqual(100);
    expect(counts.notifications).toBeLessThanOrEqual(4);
    const applied = followers.map((node) => node.running.actor.appliedIndex);
    expect(applied).toEqual([leader.running.actor.appliedIndex, leader.running.actor.appliedIndex]);
  },
);

/** Opens a watch on the key that `transact` writes. */
function watch(sim, node, onChange) {
  const request = { spans: [{ key: put.key, end: null }], from: null, wantsPrevious: false };
  const sink = ({ kind }) => {
    if (kind === "changes") onChange();
    return true;
  };
  let opened = null;
  node.running.actor.handle.watch(request, 5000, sink, (result) => {
    opened = result;
  });
  sim.until(() => opened !== null);
  sim.run(10);
  return opened;
}

test("a busy leader notifies a follower at once, but only while it has watches", () => {
  const { sim, counts, followers, leader } = cluster(0.2);
  sim.cluster.network.faults = { ...sim.cluster.network.faults, delayMsMean: 0.001 };
  const [respondedMs, lagsMs] = [[], []];
  /** One client that pauses for a millisecond, like kube-apiserver between two creates. */
  const write = (count) => {
    const end = respondedMs.length + count;
    const next = () =>
      transact(leader, () => {
        if (respondedMs.push(sim.nowMs) < end) sim.cluster.clock.schedule(1, next);
      });
    counts.notifications = 0;
    next();
    sim.until(() => respondedMs.length === end);
    sim.run(20);
  };
  const opened = watch(sim, followers[0], () =>
    lagsMs.push(sim.nowMs - respondedMs[lagsMs.length]),
  );
  write(20);
  expect(lagsMs).toHaveLength(20);
  expect(Math.max(...lagsMs)).toBeLessThan(0.2);
  expect(counts.notifications).toBeWithin(20, 23);
  opened.cancel();
  write(20);
  expect(counts.notifications).toBeLessThanOrEqual(4);
});
