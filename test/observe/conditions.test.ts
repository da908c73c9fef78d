/** The transitions that record blocked writes, the disk, pauses, commit gaps and replacements. */
import { expect, test } from "bun:test";
import type { Diagnostics } from "../../src/actors/status/diagnostics";
import { termAt } from "../../src/machines/raft/log-shape";
import { REJECTION_HOLD_MS, STALL_SAMPLE_MS } from "../../src/model/conditions";
import { logIndex, nodeId } from "../../src/model/types";
import { Conditions } from "../../src/observe/conditions";
import { FLAP_BURST, FLAP_REFILL_MS } from "../../src/observe/flap-damper";
import { TRANSITIONS_MAX } from "../../src/observe/transitions";
import { QUOTA_REJECTION_REPORT_MS } from "../../src/observe/why/writes";
import { followerContext, healthyDiagnostics, stubMonitor } from "./static-diagnostics";
import { WatchedCluster } from "./watched-cluster";

const { disk } = healthyDiagnostics();

/** A started monitor. `run` lets time pass while the node reports `change`. */
function sampledNode(certificates = []) {
  let current: Partial<Diagnostics> = {};
  const skew = { monotonicMs: 0, wallMs: 0 };
  const { clock, monitor } = stubMonitor({
    certificates,
    diagnostics: () => {
      const nowMs = clock.nowMs() + skew.monotonicMs;
      return healthyDiagnostics({ ...current, nowMs, wallMs: nowMs + skew.wallMs });
    },
  });
  monitor.start();
  const run = (ms: number, change: Partial<Diagnostics> = {}) => {
    current = change;
    clock.advance(ms);
  };
  const recorded = (machine: string | null) =>
    monitor.transitions({ machine, from: null }, Number.POSITIVE_INFINITY).items;
  const steps = (machine: string) => recorded(machine).map(({ from, to }) => `${from} ${to}`);
  return { monitor, recorded, run, skew, steps };
}

test("a healthy node records nothing after its start", () => {
  const { recorded, run } = sampledNode();
  run(60_000);
  expect(recorded(null).map(({ machine }) => machine)).toEqual(["recovery"]);
});

test.each([
  ["writes", "flowing", "no_leader", { leaderId: null }],
  ["writes", "flowing", "quota_full", { quota: { state: "full" } }],
  ["writes", "flowing", "alarm", { alarms: [{ kind: "corrupt" }] }],
  ["writes", "flowing", "disk_full", { disk: { ...disk, quorumHasFreeSpace: false } }],
  ["writes", "flowing", "not_committed", { stalledMs: 2_000 }],
  ["disk", "ok", "slow", { disk: { ...disk, slowSyncMs: 80 } }],
  ["disk", "ok", "stalled", { disk: { ...disk, lastIndex: logIndex(6) } }],
  ["disk", "ok", "reserve", { disk: { ...disk, hasFreeSpace: false } }],
  ["disk", "ok", "full", { disk: { ...disk, hasFreeSpace: false, isFull: true } }],
])("%s goes from %s to %s and back, with one record each", (machine, healthy, state, change) => {
  const { run, steps } = sampledNode();
  run(10_000, change);
  run(10_000);
  expect(steps(machine)).toEqual([`${healthy} ${state}`, `${state} ${healthy}`]);
});

test("records that a certificate has expired, and its renewal", () => {
  const certificate = { use: "peer", expiryMs: 5_000, certError: null };
  const { recorded, run, steps } = sampledNode([certificate]);
  run(10_000);
  certificate.expiryMs = 60_000;
  run(10_000);
  expect(steps("certificate/peer")).toEqual(["valid expired", "expired valid"]);
  expect(recorded("certificate")[0].cause).toEqual({ kind: "expired", code: "peer" });
});

const MIB = 1024 * 1024;
const quotaWith = (state: "ok" | "warning", dataMib: number, quotaMib = 10) => ({
  quota: {
    state,
    nodeId: nodeId(1),
    quotaBytes: quotaMib * MIB,
    dataBytes: dataMib * MIB,
    historyBytes: 0,
  },
});

test.each([quotaWith("warning", 9), quotaWith("ok", 3.3, 4)])(
  "why reports a quota that rejects large writes: %j",
  (nearlyFull) => {
    const { monitor, run } = sampledNode();
    const rejectAndRun = (ms: number) => {
      monitor.requests.count("txn", "out_of_space", 0.001, "writes");
      run(ms, nearlyFull);
    };
    run(1_000, nearlyFull);
    expect(monitor.why().why.writes).toMatchObject({
      code: "flowing",
      says: expect.stringContaining("rejects those that add more than 512 KiB"),
    });
    rejectAndRun(10_000);
    expect(monitor.why().why).toMatchObject({
      ok: false,
      writes: { code: "quota_full", ok: false },
    });
    run(QUOTA_REJECTION_REPORT_MS, nearlyFull);
    expect(monitor.why().why.writes.code).toBe("flowing");
    rejectAndRun(1_000);
    run(1, { quota: { ...nearlyFull.quota, dataBytes: nearlyFull.quota.dataBytes - 1024 } });
    expect(monitor.why().why.writes.code).toBe("flowing");
  },
);

test("a quota that rejects large writes counts as full, until shortly after the last one", () => {
  const { monitor, run, steps } = sampledNode();
  const reject = () => monitor.requests.count("txn", "out_of_space", 0.001, "writes");
  const nearlyFull = quotaWith("warning", 8.6);
  run(5_000, nearlyFull);
  expect(steps("writes")).toEqual([]);
  for (let count = 0; count < 10; count++) {
    reject();
    run(1_000, nearlyFull);
  }
  expect(steps("writes")).toEqual(["flowing quota_full"]);
  run(REJECTION_HOLD_MS, nearlyFull);
  expect(steps("writes")).toHaveLength(2);
  // Rejections by a full disk are not blamed on the quota afterwards.
  run(1_000, { ...nearlyFull, disk: { ...disk, quorumHasFreeSpace: false } });
  reject();
  run(1_000, nearlyFull);
  expect(steps("writes").slice(2)).toEqual(["flowing disk_full", "disk_full flowing"]);
});

test("records the use of the quota when it fills and when it is freed", () => {
  const { recorded, run } = sampledNode();
  run(1_000, { quota: { ...quotaWith("warning", 9.5).quota, state: "full" } });
  run(1_000, quotaWith("ok", 1));
  run(1_000, { ...quotaWith("ok", 1), leaderId: null });
  expect(recorded("writes").map(({ cause }) => cause)).toEqual([
    { kind: "quota", code: "full", bytes: 9.5 * MIB, quota: 10 * MIB },
    { kind: "quota", code: "free", bytes: MIB, quota: 10 * MIB },
    null,
  ]);
  expect(recorded("writes")[0].reason).toEndWith("; the data uses 9.5 MiB of 10 MiB");
});

test("records a pause with its length, and a jump of the wall clock", () => {
  const { recorded, run, skew } = sampledNode();
  skew.monotonicMs = 3_210;
  run(2_000);
  skew.wallMs = -60_000;
  run(2_000);
  expect(recorded("process").map((one) => [one.event, one.cause])).toEqual([
    ["paused", { kind: "paused", ms: 3_210 }],
    ["clock.jumped", { kind: "clock_set", ms: -60_000 }],
  ]);
});

test("an hour of flapping leaves the journal intact, and hides no other machine", () => {
  const { recorded, run, steps } = sampledNode();
  for (let ms = 0; ms < 3_600_000; ms += 2 * STALL_SAMPLE_MS) {
    run(STALL_SAMPLE_MS, { leaderId: null });
    run(STALL_SAMPLE_MS);
  }
  expect(steps("writes").length).toBeLessThanOrEqual(FLAP_BURST + 2);
  expect(recorded("writes").at(-1)?.to).toBe("flapping");
  expect(recorded(null)[0]?.machine).toBe("recovery");
  run(11_000, { leaderId: null, disk: { ...disk, slowSyncMs: 80 } });
  expect(steps("disk")).toEqual(["ok slow"]);
  expect(recorded("writes").at(-1)).toMatchObject({
    from: "flapping",
    event: "steady",
    to: "no_leader",
    reason: expect.stringMatching(/^steady for 10 s after \d+ changes; the last: there is no lead/),
  });
});

test("slow flapping is bounded too, and each record continues the previous one", () => {
  const { recorded, run } = sampledNode();
  const totalMs = 2 * 3_600_000;
  for (let ms = 0; ms < totalMs; ms += 24_000) {
    run(12_000, { leaderId: null });
    run(12_000);
  }
  run(2 * FLAP_REFILL_MS);
  const all = recorded("writes");
  expect(all.length).toBeLessThanOrEqual(FLAP_BURST + totalMs / FLAP_REFILL_MS + 2);
  expect(all.slice(1).map(({ from }) => from)).toEqual(all.slice(0, -1).map(({ to }) => to));
  expect(all.at(-1)?.to).toBe("flowing");
});

test("records a replaced member once, unless this node was not a member before", () => {
  const recorded = [];
  const conditions = new Conditions(
    () => 0,
    (fields) => recorded.push([fields.machine, fields.cause.node]),
  );
  const settle = (ids: Record<string, number>) => {
    const voters = Object.entries(ids).map(([name, id]) => ({ id, name }));
    const configuration = { voters, learners: [], removed: [] };
    conditions.onMembersSettled({ ...followerContext, configurations: [{ configuration }] });
  };
  settle({ a: 7, b: 2, c: 3 });
  settle({ a: 1, b: 2, c: 3 });
  settle({ a: 1, b: 2 });
  settle({ a: 1, b: 2, c: 4 });
  settle({ a: 1, b: 2, c: 4, d: 5 });
  expect(recorded).toEqual([["member/4", 3]]);
});

test.each([
  [[100, 700, 1_300, 1_900, 2_400], "delayed"],
  [[100, 700, 2_400], "paused"],
  [[100, 700], "paused"],
  [[], "paused"],
])("a late sample is a pause only if the commits paused too (%j)", (commitsMs, expected) => {
  let nowMs = 0;
  const events = [];
  const conditions = new Conditions(
    () => nowMs,
    ({ event, machine }) => machine === "process" && events.push(event),
  );
  const log = { ...followerContext.log, lastIndex: 100 };
  const currentTerm = termAt(log, logIndex(100));
  conditions.onRaftStep({ ...followerContext, commitIndex: 0 });
  for (const [at, atMs] of commitsMs.entries()) {
    nowMs = atMs;
    conditions.onRaftStep({ ...followerContext, log, currentTerm, commitIndex: 90 + at });
  }
  nowMs = 2_500;
  conditions.onClockAnomaly({ kind: "paused", amountMs: 2_000, atMs: nowMs });
  expect(events).toEqual([expected]);
});

const FIRST_OF_RUN = { kind: "first_commit", ms: 0 };

function writtenCluster() {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3, streams: true });
  const { sim } = cluster;
  const leader = sim.leader();
  sim.run(1_000);
  sim.set("key", "1");
  sim.run(200);
  const [one, other] = sim.others(leader);
  return { cluster, sim, leader, one, other };
}

test("the survivors record how long nothing was committed around an election", () => {
  const { cluster, leader, one, other, sim } = writtenCluster();
  expect(cluster.transitions(one, "commits")).toMatchObject([{ cause: FIRST_OF_RUN }]);
  sim.kill(leader);
  sim.kill(other);
  sim.run(3_000);
  sim.boot(other);
  sim.run(3_000);
  const [, gap, ...more] = cluster.transitions(one, "commits");
  const won = cluster
    .transitions(sim.leader(), "raft")
    .findLast((it) => it.to === "leader.serving");
  expect(more).toEqual([]);
  expect(gap.cause.ms).toBeWithin(3_000, 6_200);
  expect(gap.wallMs - won.wallMs).toBeWithin(0, 200);
  // A node that has just started does not know when the previous commit was.
  expect(cluster.transitions(other, "commits").at(-1)).toMatchObject({
    term: gap.term,
    cause: FIRST_OF_RUN,
  });
});

test("a slow disk and its recovery are dated by their syncs, not by their detection", () => {
  const { cluster, one, sim } = writtenCluster();
  const writeFor = (ms: number, syncMs: number): number => {
    const fromMs = one.wallMs;
    one.disk.syncDelayMs = () => syncMs;
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      sim.set("key", "1");
      sim.run(100);
    }
    return fromMs;
  };
  const changesMs = [writeFor(3_000, 90), writeFor(5_000, 0)];
  const records = cluster.transitions(one, "disk");
  expect(records.map(({ to }) => to)).toEqual(["slow", "ok"]);
  for (const [at, { cause, wallMs }] of records.entries()) {
    expect(cause.age).toBeGreaterThan(400);
    expect(wallMs - cause.age - changesMs[at]).toBeWithin(-250, 250);
  }
});

test("the record of blocked writes survives a crash", () => {
  const { cluster, leader, one, other, sim } = writtenCluster();
  sim.kill(leader);
  sim.kill(other);
  sim.run(3_000);
  const before = cluster.transitions(one, "writes");
  expect(before.at(-1)?.to).toBe("no_leader");
  sim.kill(one);
  sim.boot(one);
  sim.run(100);
  expect(cluster.transitions(one, "writes").slice(0, before.length)).toEqual(before);
});

test("a peer that reconnects in a loop is recorded as a flapping link", () => {
  const { monitor } = stubMonitor();
  for (let round = 0; round < TRANSITIONS_MAX; round++) {
    for (const value of ["open", "closed"]) {
      monitor.watch.acceptance(nodeId(2), { value, context: { reason: null } }, "start");
    }
  }
  const { items } = monitor.transitions({ machine: null, from: null }, TRANSITIONS_MAX);
  expect(items).toHaveLength(1 + FLAP_BURST);
  expect(items.at(-1)).toMatchObject({ machine: "acceptance/2", to: "flapping" });
});
