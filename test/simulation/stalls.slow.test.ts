/** If writes wait and nothing commits, every node reports it and the leader steps down. */
import { describe, expect, test } from "bun:test";
import { defaultLimits } from "../../src/actors/limits";
import { explain } from "../../src/observe/why/why";
import { trusted } from "../../src/simulation/cluster/pending-request";
import { simulate } from "../../src/simulation/cluster/simulation";
import { compact } from "../checker/mutants/lagging";
import { playScript } from "../checker/mutants/script";
import {
  hungFollowerDisks,
  loseEntries,
  slowFollowerDisks,
  stuckApply,
  undeliverableEntry,
} from "../checker/mutants/stalls";
import { inspect } from "../support/inspect";

const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };

function start({ nodes = 3, ...limits } = {}) {
  const kit = simulate({ seed: 1, nodes, timing, limits: { ...defaultLimits, ...limits } });
  const leader = kit.leader();
  kit.run(2000);
  const term = inspect(leader).context.currentTerm;
  const keepsRole = () => kit.cluster.leader() === leader && termOf(leader) === term;
  return { kit, leader, followers: kit.others(leader), keepsRole };
}

const termOf = (node) => inspect(node).context.currentTerm;
const statusOf = ({ running }) => running.actor.handle.status;
const stalledSeconds = (node) =>
  statusOf(node)
    .metrics()
    .find(({ name }) => name === "balsa_writes_stalled_seconds").samples[0].value;

function grantLease(kit, leader) {
  const grant = { op: "grant", idempotencyKey: null, lease: 0, ttlMs: 60_000 };
  kit.cluster.act(() => inspect(leader).proposals.propose(grant, trusted(1000), () => {}));
}

const why = (node) =>
  explain({
    diagnostics: node.running.actor.diagnostics(),
    state: inspect(node).raft.isServing ? "leader.serving" : "follower.leased",
    ...{ inStateMs: 0, lastElection: null, clockAnomaly: null, certificates: [], exposure: null },
    stalledForMs: () => 0,
  });

describe.each([3, 5])("with %d nodes", (nodes) => {
  test.each([
    ["another node takes over if an entry cannot be delivered", undeliverableEntry],
    ["another node takes over if the leader applies nothing", stuckApply],
    ["the leader steps down if the followers' disks hang", hungFollowerDisks],
    ["the leader stays if the followers' disks are slow", slowFollowerDisks],
  ])("%s", (_, script) => {
    expect(() => playScript({ ...script, setup: { nodes } }, "stalls", {})).not.toThrow();
  });
});

describe("a stall", () => {
  test("shows in why, the metrics and readiness on every node, until writes succeed", () => {
    const { followers, kit, leader } = start();
    for (const follower of followers) loseEntries(leader, follower);
    kit.set("key", "stalled", { on: leader, timeoutMs: 100 });
    kit.run(2000);
    for (const node of kit.nodes) {
      expect(why(node)).toMatchObject({ ok: false, writes: { code: "not_committed" } });
      expect(why(node).summary).toStartWith("writes have made no progress for 1");
      expect(statusOf(node).notReadyReason()).toBeNull();
    }
    kit.run(4000);
    for (const node of kit.nodes) {
      expect(statusOf(node).notReadyReason()).toStartWith("writes have made no progress for 5");
      expect(stalledSeconds(node)).toBeGreaterThanOrEqual(5);
    }
    kit.run(3000);
    kit.set("key", "written").wait();
    kit.run(200);
    expect(kit.nodes.map((node) => why(node).ok)).toEqual([true, true, true]);
    expect(kit.nodes.map(stalledSeconds)).toEqual([0, 0, 0]);
  });

  test("is still reported after the same leader is elected again", () => {
    const { followers, kit, leader } = start();
    kit.kill(followers[0]);
    loseEntries(leader, followers[1]);
    const term = termOf(leader);
    kit.set("key", "stalled", { on: leader, timeoutMs: 100 });
    kit.until(() => kit.cluster.leader() === leader && termOf(leader) > term, 15_000);
    kit.run(200);
    for (const node of [leader, followers[1]]) {
      expect(statusOf(node).notReadyReason()).toStartWith("writes have made no progress");
    }
  });

  test("is not hidden by a minority that keeps storing new writes", () => {
    const { followers, keepsRole, kit, leader } = start({ nodes: 5 });
    for (const { disk } of followers.slice(1)) disk.syncDelayMs = () => null;
    for (let count = 0; count < 25; count++) {
      kit.set("key", "stalled", { on: leader, timeoutMs: 100 });
      kit.run(300);
    }
    expect(keepsRole()).toBe(false);
  });

  test.each([0, 1])("includes writes that are never appended, with %d leases", (leases) => {
    const { keepsRole, kit, leader } = start();
    // With a lease, an idle leader appends entries that record the time.
    if (leases > 0) grantLease(kit, leader);
    kit.run(100);
    inspect(leader).levels.prepareForWrites = () => false;
    kit.set("key", "stalled", { on: leader, timeoutMs: 20_000 });
    kit.run(3000);
    expect(kit.nodes.map((node) => why(node).ok)).toEqual([false, false, false]);
    kit.run(5000);
    expect(keepsRole()).toBe(false);
  });

  test("names the entry that a node has not finished applying", () => {
    const { kit, leader } = start();
    inspect(leader).applier.applyThrough = () => {};
    kit.set("key", "stalled", { on: leader });
    kit.run(2000);
    const entry = inspect(leader).context.commitIndex;
    expect(why(leader).writes.code).toBe("apply_stalled");
    expect(why(leader).summary).toEndWith(`still applying entry ${entry}`);
  });

  test("makes only that follower unready which cannot send to the leader", () => {
    const { followers, keepsRole, kit, leader } = start();
    kit.cut(followers[0], leader);
    inspect(followers[0]).raft.step({ type: "peer.lost", peer: leader.id });
    kit.run(6000);
    const isReady = (node) => statusOf(node).notReadyReason() === null;
    expect([leader, ...followers].map(isReady)).toEqual([true, false, true]);
    expect(keepsRole()).toBe(true);
  });
});

describe("the leader keeps its role", () => {
  test("while it applies one entry for longer than a stall may last", () => {
    const { keepsRole, kit, leader } = start({ applySliceUnits: 1, applyPauseMs: 300 });
    for (let count = 0; count < 40; count++) kit.set(`key/${count}`, "text").wait();
    const remove = { op: "delete", key: "key/", end: "key0", wantsPrevious: false };
    const command = { op: "txn", idempotencyKey: null, compares: [], failure: [] };
    const context = { account: 0, timeoutMs: 60_000 };
    const sinceMs = kit.nowMs;
    let result = null;
    kit.cluster.act(() =>
      inspect(leader).proposals.propose({ ...command, success: [remove] }, context, (end) => {
        result = end;
      }),
    );
    kit.until(() => result !== null, 60_000);
    expect(kit.nowMs - sinceMs).toBeGreaterThan(1.5 * defaultLimits.leaderStallMsMax);
    expect([result.changes, keepsRole()]).toEqual([40, true]);
  });

  test("while the only follower that is left receives a snapshot", () => {
    const window = { ...defaultLimits.window, snapshotChunkBytes: 2, snapshotChunksMax: 1 };
    const { followers, keepsRole, kit, leader } = start({ window });
    kit.kill(followers[0]);
    kit.run(2000);
    compact(kit, leader);
    const { network } = kit.cluster;
    network.faults = { ...network.faults, latencyMs: 60 };
    kit.boot(followers[0]);
    kit.run(600);
    kit.kill(followers[1]);
    const sinceMs = kit.nowMs;
    kit.set("key", "written", { on: leader, timeoutMs: 60_000 }).wait();
    expect(kit.nowMs - sinceMs).toBeGreaterThan(1.5 * defaultLimits.leaderStallMsMax);
    expect(keepsRole()).toBe(true);
  });

  test.each([
    ["while the only follower that is left loads a snapshot", 9000, true],
    ["only as long as loading a state of its size can take", 20_000, false],
  ])("%s", (_, loadMs, isKept) => {
    const { followers, keepsRole, kit, leader } = start({ loadBytesPerMsMin: 1 });
    kit.kill(followers[0]);
    kit.set("large", "x".repeat(5000)).wait();
    kit.run(2000);
    compact(kit, leader);
    kit.boot(followers[0]);
    const { raft } = inspect(followers[0]);
    const step = raft.step.bind(raft);
    let isLoading = false;
    raft.step = (event) => {
      if (event.type === "snapshot.loaded") isLoading = true;
      else step(event);
    };
    kit.until(() => isLoading, 5000);
    kit.kill(followers[1]);
    kit.set("key", "written", { on: leader, timeoutMs: 60_000 });
    kit.run(loadMs);
    expect(keepsRole()).toBe(isKept);
  });

  test("and serves reads while one follower is down and the disk of the other is full", () => {
    const { followers, keepsRole, kit, leader } = start();
    kit.set("key", "old").wait();
    kit.kill(followers[0]);
    followers[1].disk.capacityBytes = followers[1].disk.usedBytes;
    kit.set("other", "x".repeat(100_000), { on: leader });
    kit.run(10_000);
    expect(inspect(leader).progress.stalledMs).toBeGreaterThan(defaultLimits.leaderStallMsMax);
    expect([keepsRole(), why(leader).ok]).toEqual([true, false]);
    expect(kit.get("key").wait()).not.toBeNull();
  });

  test("and serves reads while the followers' disks are completely full", () => {
    const { followers, keepsRole, kit, leader } = start();
    kit.set("key", "old").wait();
    for (const { disk } of followers) disk.capacityBytes = disk.usedBytes;
    kit.set("other", "x".repeat(100_000), { on: leader });
    kit.run(10_000);
    expect(inspect(leader).progress.stalledMs).toBeGreaterThan(defaultLimits.leaderStallMsMax);
    expect([keepsRole(), statusOf(leader).notReadyReason()]).toEqual([true, null]);
    expect(why(leader).writes.code).toBe("disk_full");
    expect(kit.get("key").wait()).not.toBeNull();
  });

  test("and reports no stall while a full quota rejects a stream of writes", () => {
    const { followers, keepsRole, kit } = start({ quotaBytes: 20_000 });
    for (let count = 0; count < 200; count++) {
      const written = kit.set("key", "x".repeat(30_000), { on: followers[0] });
      kit.run(40);
      expect(written.error?.code).toBe("out_of_space");
      expect(kit.nodes.map((node) => inspect(node).progress.stalledMs)).toEqual([0, 0, 0]);
    }
    expect(keepsRole()).toBe(true);
  });
});
