/** TTLs and counters in the state machine and its snapshots. */
import { expect, test } from "bun:test";
import { setTxn } from "../../../src/model/single-key";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { TTL_BYTES } from "../../../src/store/kv/memory-usage";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog, text } from "./applied-log";

const ALL = { keysMax: Infinity, bytesMax: Infinity };

const setCommand = (key, ttl) => ({
  op: "txn",
  idempotencyKey: null,
  ...setTxn(key, text("v"), undefined, undefined, ttl),
});
const txnCommand = (success, idempotencyKey = null) => ({
  op: "txn",
  idempotencyKey,
  compares: [],
  success,
  failure: [],
});
const increment = (key, by, ttlMs = null) => ({ op: "increment", key, by, ttlMs });

function start() {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command({ op: "raiseLevel", idempotencyKey: null, level: 5 });
  const set = (key, ttl) => log.command(setCommand(key, ttl));
  const expire = (...keys) => log.command({ op: "expireKeys", idempotencyKey: null, keys });
  return { expire, kv, log, set };
}

const reload = (kv) =>
  loadSnapshot({
    file: sourceOf(snapshotOf(kv).bytes),
    expected: {},
    makeProjection: () => new KvProjection(),
  }).state;

test("an expiry deletes a key from its deadline on, and not a millisecond earlier", () => {
  const { expire, kv, log, set } = start();
  set("a", 100);
  log.timeMs += 99;
  expect(kv.findDueKeys(log.timeMs, ALL)).toEqual([]);
  expect([expire("a").kind, kv.size, kv.revision]).toEqual(["refused", 1, 1]);
  log.timeMs += 1;
  expect(expire("a", "a", "missing")).toMatchObject({ changes: 1, revision: 2 });
  expect([kv.size, kv.expiringKeyCount]).toEqual([0, 0]);
});

test("a write that precedes the expiry in the log saves the key", () => {
  const { expire, kv, log, set } = start();
  const keys = ["cleared", "kept", "recreated", "replaced", "touched"];
  for (const key of keys) set(key, 100);
  log.timeMs += 100;
  expect(kv.findDueKeys(log.timeMs, ALL)).toEqual(keys);
  log.set("cleared", "v");
  set("kept", "keep");
  log.delete("recreated");
  log.set("recreated", "v");
  set("replaced", 1);
  log.command(txnCommand([{ op: "touch", key: "touched", ttlMs: 1 }]));
  expire(...keys);
  expect(keys.filter((key) => kv.get(key) === undefined)).toEqual(["kept"]);
  expect(kv.expiringKeyCount).toBe(2);
});

test("due keys are limited by number and size, and include the oldest", () => {
  const { kv, log, set } = start();
  for (let at = 0; at < 9; at++) set(`key${at}`, 100 - at);
  const due = (limits) => kv.findDueKeys(log.timeMs + 100, { ...ALL, ...limits });
  expect(due({ keysMax: 1 })).toEqual(["key8"]);
  expect([due({ keysMax: 5 }).length, due({ bytesMax: 12 }).length]).toEqual([5, 3]);
});

test("an increment replaces a counter that is due, and the late expiry spares it", () => {
  const { expire, kv, log } = start();
  const count = () => log.command(txnCommand([increment("calls", 1, 100)])).returned[0];
  expect(count()).toBe(1);
  log.timeMs += 99;
  expect(count()).toBe(2);
  log.timeMs += 1;
  expect(count()).toBe(1);
  expire("calls");
  expect(kv.get("calls")).toMatchObject({ createRevision: 3, version: 1, expiresInMs: 100 });
  expect(reload(kv).stateHash).toBe(kv.stateHash);
});

test("a snapshot keeps the deadlines of current versions, and the results of increments", () => {
  const { kv, log, set } = start();
  set("was temporary", 10);
  log.set("was temporary", "v");
  set("temporary", 500);
  const command = txnCommand([increment("n", -(2 ** 53 - 1)), increment("m", 7)], "once");
  const first = log.command(command);
  const loaded = reload(kv);
  expect(loaded.findDueKeys(Infinity, ALL)).toEqual(["temporary"]);
  expect(loaded.earliestDeadlineMs).toBe(log.timeMs + 500);
  const next = Object.assign(new AppliedLog(loaded), { lastIndex: log.lastIndex });
  expect(next.command(command)).toEqual({ ...first, returned: [-(2 ** 53 - 1), 7] });
  expect(loaded.revision).toBe(kv.revision);
});

test("a restore keeps the time that remained at the backup", () => {
  const { kv, log, set } = start();
  set("a", 500);
  log.timeMs += 200;
  log.noop();
  kv.rebase({ index: 1000, term: 1, revision: 1000 });
  expect(reload(kv).get("a").expiresInMs).toBe(300);
});

test("the state hash covers a deadline", () => {
  const hashes = [undefined, 100, 101].map((ttl) => {
    const { kv, set } = start();
    set("a", ttl);
    return kv.stateHash;
  });
  expect(new Set(hashes).size).toBe(3);
});

test("the quota counts a TTL once, and lets an existing counter change", () => {
  const { kv, log, set } = start();
  set("a");
  const { dataBytes } = kv.memoryUsage;
  expect(kv.estimateGrowth(setCommand("a", 100), "data")).toBe(TTL_BYTES);
  set("a", 100);
  expect(kv.memoryUsage.dataBytes).toBe(dataBytes + TTL_BYTES);
  expect(kv.estimateGrowth(setCommand("a", 200), "data")).toBe(0);
  const count = txnCommand([increment("n", 1, 100)]);
  expect(kv.estimateGrowth(count, "data")).toBeGreaterThan(100);
  log.command(count);
  expect(kv.estimateGrowth(count, "data")).toBe(0);
  expect(kv.estimateGrowth(count, "total")).toBeGreaterThan(0);
});
