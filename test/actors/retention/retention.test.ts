/** The commands that the leader proposes by itself: each when it is due, and one at a time. */
import { describe, expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { Expiry } from "../../../src/actors/retention/expiry";
import { HistoryCompactor } from "../../../src/actors/retention/history-compactor";
import { LeaseGrace } from "../../../src/actors/retention/lease-grace";
import { ResultEvictor } from "../../../src/actors/retention/result-evictor";
import { noLeader } from "../../../src/model/errors";
import { LEVEL_MIN } from "../../../src/model/levels";
import { LeaseTable } from "../../../src/store/kv/leases";
import { FakeClock } from "../../support/fake-clock";

/** Starts a module on a leader, and records its proposals. */
function leading<Parts>(Module, parts: Parts) {
  const clock = new FakeClock();
  const raft = { isServing: true };
  const proposed = [];
  const inFlight = [];
  const proposeAsLeader = (command, _, settle) => {
    proposed.push({ atMs: clock.nowMs(), ...command });
    inFlight.push(settle);
  };
  const time = { advance: clock.nowMs, timeMs: 0 };
  const common = { clock, raft, limits: defaultLimits, proposals: { proposeAsLeader }, time };
  const module = new Module({ ...common, ...parts });
  module.start();
  /** Advances the clock and returns the proposals since the last call. */
  const within = (ms: number) => {
    clock.advance(ms);
    return proposed.splice(0);
  };
  const settle = (result = {}) => inFlight.shift()(result);
  return { ...parts, clock, raft, module, settle, time, within };
}

describe("the history", () => {
  const MINUTE_MS = 60_000;
  const compacting = (historyAgeMs = 0) =>
    leading(HistoryCompactor, {
      history: { historyBytes: 1000, historyAgeMs },
      quota: { historyBytesMax: Infinity },
      // Each revision takes one second.
      revisionTimes: { revisionWrittenBy: (timeMs: number) => Math.max(0, timeMs / 1000) },
      projection: {
        ...{ level: LEVEL_MIN, revision: 1, compactedRevision: 1, historyBytes: 0 },
        // Each revision frees one byte.
        revisionThatFrees: (bytes: number) => bytes,
      },
    });

  test("is compacted to 90 % of the lower size limit once it exceeds that", () => {
    const { projection, quota, settle, within } = compacting();
    projection.historyBytes = 1000;
    expect(within(1000)).toEqual([]);
    projection.historyBytes = 1001;
    expect(within(3000)).toMatchObject([{ atMs: 2000, op: "compact", revision: 101 }]);
    settle();
    quota.historyBytesMax = 500;
    expect(within(1000)).toMatchObject([{ revision: 551 }]);
  });

  test.each([
    ["is large", Infinity, defaultLimits.historyUrgentBytesMin],
    ["exceeds the quota", 2000, 2000],
  ])("is compacted at once after a write if it %s", (_, quotaBytes, bytesMax) => {
    const { module, projection, quota, within } = compacting();
    quota.historyBytesMax = quotaBytes;
    const counts = [bytesMax, bytesMax + 1].map((bytes) => {
      projection.historyBytes = bytes;
      module.onApplied();
      return within(0).length;
    });
    expect(counts).toEqual([0, 1]);
  });

  test.each([
    ["raft", { isServing: false }],
    ["projection", { level: LEVEL_MIN - 1 }],
    ["projection", { isRestoring: true }],
  ])("is not compacted while the %s has %j", (part, obstacle) => {
    const world = compacting();
    world.projection.historyBytes = 5000;
    Object.assign(world[part], obstacle);
    expect(world.within(5000)).toEqual([]);
  });

  test("is compacted again every 50 ms until it is freed", () => {
    const { projection, settle, within } = compacting();
    projection.hasHistoryToFree = true;
    expect(within(1000)).toMatchObject([{ revision: 1 }]);
    settle();
    expect(within(100)).toMatchObject([{ atMs: 1050, revision: 1 }]);
  });

  test.each([
    [0, 5 * MINUTE_MS, []],
    [MINUTE_MS, 2 * MINUTE_MS - 1, []],
    [MINUTE_MS, 2 * MINUTE_MS, [60]],
    [MINUTE_MS, 3 * MINUTE_MS - 1, [60]],
  ])("with an age limit of %d ms is compacted at %d ms to %j", (ageMs, timeMs, revisions) => {
    const { time, within } = compacting(ageMs);
    time.timeMs = timeMs;
    expect(within(1000).map(({ revision }) => revision)).toEqual(revisions);
  });
});

describe("cached results", () => {
  const evicting = () =>
    leading(ResultEvictor, {
      quota: { shouldEvictResults: true },
      projection: { level: LEVEL_MIN, hasExpiredResults: () => true },
    });

  test("are evicted without a pause, except after an error", () => {
    const { settle, within } = evicting();
    expect(within(2500)).toMatchObject([{ atMs: 1000, op: "evictResults" }]);
    settle();
    settle(noLeader("lost"));
    expect(within(5000)).toMatchObject([{ atMs: 2500 }, { atMs: 3000 }]);
  });

  test.each([
    ["raft", { isServing: false }],
    ["projection", { level: LEVEL_MIN - 1 }],
    ["projection", { hasExpiredResults: () => false }],
    ["quota", { shouldEvictResults: false }],
  ])("are kept while the %s has %p", (part, obstacle) => {
    const world = evicting();
    Object.assign(world[part], obstacle);
    expect(world.within(5000)).toEqual([]);
  });
});

describe("keys with a TTL", () => {
  /** Each key is its own deadline. One entry deletes one key. */
  function expiring(...deadlinesMs: number[]) {
    const world = leading(Expiry, {
      grace: new LeaseGrace({ limits: { leaseGraceMs: 0 } }),
      projection: {
        leases: new LeaseTable(),
        findDueKeys: (nowMs: number) => deadlinesMs.slice(0, 1).filter((atMs) => atMs <= nowMs),
        get earliestDeadlineMs() {
          return deadlinesMs[0] ?? Infinity;
        },
      },
    });
    const write = (deadlineMs: number) => {
      deadlinesMs.unshift(deadlineMs);
      world.module.onApplied();
    };
    const apply = () => {
      deadlinesMs.shift();
      world.module.onApplied();
      world.settle();
    };
    const deletedAt = (ms: number) => world.within(ms).map(({ atMs }) => atMs);
    return { ...world, apply, deadlinesMs, deletedAt, write };
  }

  test("are deleted at their deadline, one entry at a time and a backlog without a pause", () => {
    const { apply, deletedAt } = expiring(600, 600, 1010, 1100);
    expect(deletedAt(1000)).toEqual([600]);
    apply();
    expect(deletedAt(0)).toEqual([1000]);
    apply();
    // The shortest wait lets keys that are due close together share an entry.
    expect(deletedAt(30)).toEqual([1025]);
    apply();
    expect(deletedAt(1000)).toEqual([1100]);
  });

  test("need a timer only within one check of the deadline, and an earlier key moves it", () => {
    const { clock, deletedAt, write } = expiring();
    const timerCounts = [251, 250, 250, 100].map((deadlineMs) => {
      write(deadlineMs);
      return clock.pending;
    });
    expect(timerCounts).toEqual([1, 2, 2, 2]);
    expect(deletedAt(1000)).toEqual([100]);
  });

  test("are awaited again if the key was overwritten, or by the next check after an error", () => {
    const { deadlinesMs, deletedAt, settle, write } = expiring(200);
    write(100);
    deadlinesMs.shift();
    expect(deletedAt(210)).toEqual([200]);
    settle(noLeader("lost"));
    expect(deletedAt(1000)).toEqual([275]);
  });

  test("are left alone after the node has stepped down or stopped", () => {
    const [former, stopped, deleting] = [expiring(), expiring(), expiring(30)];
    for (const { write } of [former, stopped, deleting]) write(30);
    former.raft.isServing = false;
    expect([former.deletedAt(250), former.clock.pending]).toEqual([[], 1]);
    expect(deleting.deletedAt(30)).toEqual([30]);
    for (const { module } of [stopped, deleting]) module.stop();
    stopped.write(26);
    deleting.apply();
    expect([stopped.clock.pending, deleting.deletedAt(0)]).toEqual([0, []]);
  });
});
