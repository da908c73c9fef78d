/** The memory quota on a simulated cluster. */
import { expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import { simulate } from "../../../src/simulation";
import { IDEMPOTENCY_LIMITS } from "../../../src/store/kv/idempotency";
import { deleteCommand, setCommand } from "../../store/kv/applied-log";
import { awaited, executed, handleOf, proposed } from "../../support/awaited";

const QUOTA = 100_000;
const VALUE = "x".repeat(2_000);
const REJECTED = { code: "out_of_space", facts: { outcome: "not_applied" } };
const keyed = (command, idempotencyKey) => ({ ...command, idempotencyKey });

function start(options = {}) {
  const lines: string[] = [];
  const sim = simulate({
    seed: "quota",
    nodes: 3,
    limitsOf: () => ({ quotaBytes: QUOTA }),
    onLogLine: (_, level, message) => lines.push(`${level}: ${message}`),
    ...options,
  });
  sim.run(2000);
  const propose = (command, node = sim.leader()) => awaited(sim, proposed(node, command));
  const proposeAll = (commands) =>
    awaited(sim, Promise.all(commands.map((one) => proposed(sim.leader(), one).catch((e) => e))));
  const quota = (node = sim.leader()) => handleOf(node).status.storageUsage().quota;
  /** Sends twice as much as fits, all at once. Returns how many writes succeeded. */
  const fill = async () => {
    const ends = await proposeAll(
      Array.from({ length: 100 }, (_, at) => setCommand(`${at}`, VALUE)),
    );
    for (const end of ends) if (end.kind !== "set") expect(end).toMatchObject(REJECTED);
    return ends.filter(({ kind }) => kind === "set").length;
  };
  return { fill, lines, propose, proposeAll, quota, sim };
}

test("concurrent writes fill the quota without exceeding it, and deletes free it", async () => {
  const { fill, lines, propose, quota, sim } = start();
  const stored = await fill();
  expect(sim.leader().running.projection.size).toBe(stored);
  expect(quota().dataBytes).toBeWithin(0.92 * QUOTA, 0.95 * QUOTA);
  sim.run(1000);
  const [follower] = sim.others(sim.leader());
  expect(quota(follower).state).toBe("full");
  expect(await propose(setCommand("new", VALUE), follower)).toMatchObject(REJECTED);

  const states = [];
  for (let at = 0; at < 10; at++) {
    expect(await propose(deleteCommand(`${at}`), follower)).toMatchObject({ deleted: true });
    sim.run(1000);
    states.push(quota().state);
  }
  expect([...new Set(states)]).toEqual(["full", "warning", "ok"]);
  expect(await propose(setCommand("new", VALUE))).toMatchObject({ kind: "set" });
  expect(lines.join("\n")).toMatch(/warn: the data uses 8\d % .*info: the data uses 7\d %/s);
});

test("at the quota, leases are renewed and revoked, but only a few are granted", async () => {
  const { fill, propose, proposeAll } = start();
  const grant = (lease) => ({ op: "grant", idempotencyKey: null, lease, ttlMs: 60_000 });
  await propose(grant(1));
  await fill();
  const grants = await proposeAll(Array.from({ length: 10 }, (_, at) => grant(at + 2)));
  expect(grants.at(-1)).toMatchObject(REJECTED);
  const leases = { idempotencyKey: null, leases: [1] };
  expect(await propose({ op: "renew", ...leases })).toMatchObject({ ttlsMs: [60_000] });
  const revoke = { op: "revoke", ...leases, isExpiry: false };
  expect(await propose(revoke)).toMatchObject({ kind: "revoked" });
});

test("the history shrinks first, and overwrites continue at the quota", async () => {
  const { fill, proposeAll, quota, sim } = start({
    // The waiting writes occupy every slot, which must not block the compaction.
    limitsOf: () => ({ quotaBytes: QUOTA, proposalsMax: 100 }),
  });
  let peakBytes = 0;
  sim.cluster.observe({
    onApplied({ running }) {
      const { dataBytes, historyBytes } = running.projection.memoryUsage;
      peakBytes = Math.max(peakBytes, dataBytes + historyBytes);
    },
  });
  const overwrite = async () => {
    const ends = await proposeAll(Array.from({ length: 100 }, () => setCommand("0", VALUE)));
    expect(new Set(ends.map(({ kind }) => kind))).toEqual(new Set(["set"]));
  };
  await overwrite();
  expect(quota().historyBytes).toBeGreaterThan(0.7 * QUOTA);
  expect(await fill()).toBeGreaterThan(40);
  expect(quota().historyBytes).toBeLessThan(0.06 * QUOTA);
  await overwrite();
  expect(peakBytes).toBeLessThan(QUOTA + 2 * VALUE.length);
});

test("the smallest quota of a voter applies, also while that voter is down", async () => {
  const { fill, quota, sim } = start({ limitsOf: ({ id }) => ({ quotaBytes: id * QUOTA }) });
  sim.nodes[0].kill();
  sim.run(3000);
  await fill();
  expect(quota()).toMatchObject({ state: "full", nodeId: 1, quotaBytes: QUOTA });
});

test("a retry gets its first result at the quota", async () => {
  const { fill, propose } = start();
  const write = keyed(setCommand("first", VALUE), "retried");
  const first = await propose(write);
  await propose(deleteCommand("first"));
  await fill();
  expect(await propose(write)).toEqual(first);
  expect(await propose(keyed(write, "another"))).toMatchObject(REJECTED);
  const conflict = await propose(keyed(setCommand("second", VALUE), "retried"));
  expect(conflict).toMatchObject({ kind: "idempotencyMismatch" });
  const expired = await propose(keyed(write, `bs1-1-${"a".repeat(11)}.0.1`));
  expect(expired).toMatchObject({ reason: "sessionExpired", index: conflict.index + 1 });
});

test("writes with idempotency keys are rejected although the read queue is full", async () => {
  const { fill, proposeAll } = start({ limitsOf: () => ({ quotaBytes: QUOTA, readsMax: 2 }) });
  await fill();
  const writes = Array.from({ length: 10 }, (_, at) => keyed(setCommand("new", VALUE), `${at}`));
  for (const end of await proposeAll(writes)) expect(end).toMatchObject(REJECTED);
});

test("cached results fill the quota only until they reach their minimum age", async () => {
  const idempotencyLimits = { ...IDEMPOTENCY_LIMITS, ageMsMin: 5_000 };
  const { propose, proposeAll, quota, sim } = start({ idempotencyLimits });
  const deletes = Array.from({ length: 400 }, (_, at) => keyed(deleteCommand("absent"), `${at}`));
  const ends = await proposeAll(deletes);
  expect(ends.at(-1)).toMatchObject({ ...REJECTED, message: expect.stringMatching(/idempotency/) });
  expect(quota().dataBytes).toBeWithin(1.2 * QUOTA, 1.26 * QUOTA);
  expect(await propose(deleteCommand("absent"))).toMatchObject({ kind: "deleted" });
  sim.run(3_000);
  expect(await propose(deletes[0])).toEqual(ends[0]);
  expect(await propose(setCommand("key", "value"))).toMatchObject(REJECTED);
  sim.run(4_000);
  expect(await propose(setCommand("key", "value"))).toMatchObject({ kind: "set" });
  sim.run(200);
  expect(new Set(sim.nodes.map(({ running }) => running.projection.stateHash)).size).toBe(1);
});

test("data above a lowered quota opens whole and can be deleted", async () => {
  let quotaBytes = 10 * QUOTA;
  const { fill, propose, sim } = start({ limitsOf: () => ({ quotaBytes }) });
  expect(await fill()).toBe(100);
  quotaBytes = QUOTA;
  for (const node of sim.nodes) node.kill();
  for (const node of sim.nodes) node.boot();
  sim.run(3000);
  expect(sim.nodes.map(({ running }) => running.projection.size)).toEqual([100, 100, 100]);
  expect(await propose(setCommand("new", "value"))).toMatchObject(REJECTED);
  expect(await propose(keyed(deleteCommand("0"), "key"))).toMatchObject({ deleted: true });
});

test("a snapshot replaces the state in place if both do not fit in memory", async () => {
  const { fill, lines, propose, sim } = start({
    limitsOf: () => ({ quotaBytes: QUOTA, installBytesMax: 1.2 * QUOTA }),
  });
  await fill();
  sim.run(200);
  const [follower] = sim.others(sim.leader());
  await awaited(sim, executed(follower, { kind: "snapshot" }));
  follower.kill();
  for (const text of ["one", "two", "three"]) {
    await propose(setCommand("0", text));
    await awaited(sim, executed(sim.leader(), { kind: "snapshot" }));
    sim.run(1000);
  }
  follower.boot();
  sim.run(3000);
  expect(lines.join("\n")).toMatch(/two states do not fit.*installed a snapshot/s);
  const { projection } = follower.running;
  expect(projection.get(textToKey("0")).value).toMatchObject({ text: "three" });
  expect(projection.stateHash).toBe(sim.leader().running.projection.stateHash);
});

test("a retry is not rejected while its first attempt waits for slow disks", async () => {
  const { fill, propose, sim } = start();
  await propose(setCommand("first", "x"));
  await propose(setCommand("large", VALUE));
  await fill();
  // Results of deletes take the data above the share at which new keys are rejected.
  for (let at = 0; at < 12; at++) await propose(keyed(deleteCommand("absent"), `${at}`));
  const leader = sim.leader();
  for (const { disk } of sim.others(leader)) disk.syncDelayMs = () => 200;
  // The write is accepted as an overwrite, but its retry finds the key deleted.
  const write = keyed(setCommand("first", "y"), "retried");
  const removal = proposed(leader, deleteCommand("first"));
  sim.run(50);
  const first = proposed(leader, write);
  await awaited(sim, removal);
  expect(await propose(write)).toEqual(await awaited(sim, first));
});
