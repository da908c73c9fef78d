/** The right node leads: priorities, hung disks, and links below the floor. */

import { describe, expect, test } from "bun:test";
import { DISK_HUNG } from "../../src/actors/runtime/status-messages";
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
import { start, termOf } from "./leadership-setup";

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
