/** The right node leads: priorities, hung disks, and links below the floor. */
import { describe, expect, test } from "bun:test";
import { DISK_HUNG } from "../../src/actors/runtime/status-messages";
import { planMemory } from "../../src/program/config/memory-plan";
import { simulate } from "../../src/simulation/cluster/simulation";
import { DEFAULT_TIMING, MEGABIT } from "../checker/conditions";
import { unequalLinks } from "../checker/mutants/lasting-faults";
import { playScript } from "../checker/mutants/script";
import {
  crashingFavorite,
  hungLeader,
  lastingLeader,
  preferredPairStops,
  preferredReturns,
  secondAttempt,
  setPriority,
  stoppingSuccessor,
} from "../checker/mutants/successors";
import { inspect } from "../support/inspect";

function start(options = {}) {
  const kit = simulate({ seed: 1, nodes: 3, timing: DEFAULT_TIMING, ...options });
  const leader = kit.leader();
  kit.run(2000);
  return { kit, leader, followers: kit.others(leader) };
}

const termOf = (node) => inspect(node).context.currentTerm;

const notReadyReason = ({ running }) => running.actor.handle.status.notReadyReason();

/** Starts a write every `everyMs`, and calls `check` after each interval. */
function keepWriting(kit, { ms, everyMs = 250, on = undefined }, check = () => {}) {
  for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += everyMs) {
    kit.set("key", `${elapsedMs}`, { on, timeoutMs: 60_000 });
    kit.run(everyMs);
    check();
  }
}

test("a stop notice that arrives after the restart does not keep its sender from leading", () => {
  const { kit, leader, followers } = start();
  const [node] = followers;
  kit.cluster.network.clog(node.id, leader.id, 1000);
  node.process.run(() => inspect(node).departures.sendNotice());
  kit.kill(node);
  kit.boot(node);
  kit.run(3000);
  kit.transfer(node).wait();
  expect(kit.leader()).toBe(node);
});

test.each([
  ["leadership moves to a voter with a higher priority", preferredReturns],
  ["a failed transfer to that voter is repeated", secondAttempt],
  ["each attempt doubles its wait", crashingFavorite],
  ["ten minutes as the leader reset its wait", lastingLeader],
  ["a stopping voter is skipped, whatever its priority", stoppingSuccessor],
  ["leadership does not return to a stopping node", preferredPairStops("leader")],
  ["a leader skips a follower that began to stop first", preferredPairStops("follower")],
  ["a leader whose disk hangs transfers leadership", hungLeader],
])("%s", (_, script) => {
  expect(() => playScript(script, "leadership", {})).not.toThrow();
});

describe("priorities", () => {
  test("a stopping leader under writes prefers a distant voter only for its priority", () => {
    const { followers, kit, leader } = start({ streams: true });
    const [near, distant] = followers;
    kit.cluster.network.speedOf = (...hosts) =>
      hosts.includes(distant.host) ? { bytesPerMs: Infinity, latencyMs: 40 } : null;
    setPriority({ kit }, near, 1);
    keepWriting(kit, { ms: 3000, everyMs: 20, on: leader });
    kit.cluster.act(() => void leader.running.actor.handOver());
    expect(kit.leader({ except: [leader] })).toBe(distant);
  });

  test("a stopping leader turns to the next voter if the preferred one is too far away", () => {
    const { followers, kit, leader } = start({ streams: true });
    const [near, distant] = followers;
    kit.cluster.network.speedOf = (...hosts) =>
      hosts.includes(distant.host) ? { bytesPerMs: Infinity, latencyMs: 225 } : null;
    setPriority({ kit }, near, 10);
    keepWriting(kit, { ms: 3000, everyMs: 20, on: leader });
    kit.cluster.act(() => void leader.running.actor.handOver());
    kit.run(2000);
    expect(kit.leader().id).not.toBe(leader.id);
  });

  test("a failed transfer does not count against its target for long", () => {
    const { followers, kit, leader } = start();
    setPriority({ kit }, followers[0], 1);
    kit.run(1000);
    kit.pause(followers[1]);
    kit.transfer(followers[1], { on: leader });
    kit.run(2000);
    kit.resume(followers[1]);
    kit.run(6000);
    expect(kit.transfer(null, { on: leader }).wait()).toBe(followers[1].id);
  });

  test("do not affect a failover", () => {
    const { followers, kit, leader } = start();
    setPriority({ kit }, followers[0], 1);
    setPriority({ kit }, followers[1], 100);
    kit.run(2000);
    kit.kill(leader);
    expect(kit.leader()).toBe(followers[0]);
  });

  test("a voter that keeps restarting never gets the leadership", () => {
    const { followers, kit, leader } = start();
    const term = termOf(leader);
    for (let restarts = 0; restarts < 4; restarts++) {
      setPriority({ kit }, followers[0], 80);
      kit.run(8000);
    }
    expect(termOf(leader)).toBe(term);
  });
});

describe("a hung disk", () => {
  test.each(["leader", "follower"])("makes a %s unready until it works again", (role) => {
    const { followers, kit, leader } = start();
    const hung = role === "leader" ? leader : followers[0];
    hung.disk.syncDelayMs = () => 12_000;
    keepWriting(kit, { ms: 8000, on: followers[1] });
    hung.disk.syncDelayMs = () => 1;
    expect(kit.nodes.map(notReadyReason)).toEqual(
      kit.nodes.map((node) => (node === hung ? DISK_HUNG : null)),
    );
    expect(kit.leader()).not.toBe(hung);
    keepWriting(kit, { ms: 7000, on: followers[1] });
    expect(kit.nodes.map(notReadyReason)).toEqual([null, null, null]);
  });

  test.each([
    [5000, [1]],
    [5000, [1, 2, 3]],
    [9000, [1, 2, 3]],
  ])("is not reported for syncs of %i ms on the nodes %j", (syncMs, hosts) => {
    const { kit } = start();
    // The disks become slow one by one, so that their syncs end at different times.
    for (const host of hosts) {
      kit.node(host).disk.syncMsMin = syncMs;
      keepWriting(kit, { ms: 1500 });
    }
    keepWriting(kit, { ms: 60_000, everyMs: 500, on: kit.node(2) }, () =>
      expect(kit.nodes.map(notReadyReason)).not.toContain(DISK_HUNG),
    );
  });
});

describe("a leader whose links are slow", () => {
  function slowDown(bytesPerMs, options = {}) {
    const { followers, kit, leader } = start({ streams: true, storeLimits: {}, ...options });
    kit.cluster.network.speedOf = (...hosts) =>
      hosts.includes(leader.host) ? { bytesPerMs, latencyMs: 0 } : null;
    return { followers, kit, leader };
  }

  function send(kit, on, { count, bytes }) {
    for (let at = 0; at < count; at++) {
      kit.set(`key/${at}`, "x".repeat(bytes), { on });
      kit.run(10);
    }
  }

  test.each([
    [1, 1_000_000],
    [300, 1000],
  ])("is replaced at 100 kbit/s, with %i values of %i bytes to send", (count, bytes) => {
    const { followers, kit, leader } = slowDown(MEGABIT / 10);
    send(kit, leader, { count, bytes });
    const read = kit.get("key", { on: followers[0], timeoutMs: 8000 });
    // The old leader can still answer the read, over a link that has just reopened.
    kit.until(() => followers.includes(kit.cluster.leader()), 8000);
    read.wait();
    expect(kit.leader()).not.toBe(leader);
  });

  test("is replaced at 100 kbit/s with the full window of a node that has little memory", () => {
    const { limits } = planMemory(128 * 1024 * 1024, null);
    const { kit, leader } = slowDown(MEGABIT / 10, { limits });
    send(kit, leader, { count: 300, bytes: Math.ceil(limits.window.bytesMax / 200) });
    // The limit is 13 s, of which `send` used 3 s.
    kit.run(10_000);
    expect(kit.others(leader).includes(kit.cluster.leader())).toBe(true);
  });

  test.each(["2", "4"])("is replaced at 100 and 180 kbit/s with mixed values, seed %s", (seed) => {
    expect(() => playScript(unequalLinks, seed, {})).not.toThrow();
  });

  test.each([
    [1, 300_000],
    [300, 1000],
  ])("stays at 250 kbit/s, with %i values of %i bytes to send", (count, bytes) => {
    const { kit, leader } = slowDown(MEGABIT / 4);
    const term = termOf(leader);
    send(kit, leader, { count, bytes });
    kit.set("key", "last", { on: leader, timeoutMs: 15_000 }).wait();
    expect(termOf(leader)).toBe(term);
  });
});
