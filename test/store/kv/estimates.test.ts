/** Compares the estimates that the leader makes before a write with what applying it does. */
import { expect, test } from "bun:test";
import { decodeStored, encodeCommand } from "../../../src/codec/commands";
import { HISTORY_LEVEL, LEVEL_MAX } from "../../../src/model/levels";
import { LEASE_BYTES, RESULT_BYTES } from "../../../src/store/kv/holdings";
import { IDEMPOTENCY_LIMITS } from "../../../src/store/kv/idempotency";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { KEY_BYTES, TTL_BYTES } from "../../../src/store/kv/memory-usage";
import { AppliedLog, deleteCommand, revisionIs, setCommand, text } from "./applied-log";

const command = (op: string, fields: object) => ({ op, idempotencyKey: null, ...fields });
const txn = (success: object[], failure: object[] = []) =>
  command("txn", { compares: [], success, failure });
const put = (key: string, value: string | null, fields = {}) => ({
  ...{ op: "put", key, value: value === null ? null : text(value), lease: 0 },
  ...{ wantsPrevious: false, ...fields },
});
const remove = (key: string, end: string | null) => ({
  op: "delete",
  key,
  end,
  wantsPrevious: false,
});
const touch = (key: string) => ({ op: "touch", key, ttlMs: 1000 });
const increment = (key: string, ttlMs: number | null = null) => ({
  op: "increment",
  key,
  by: 1,
  ttlMs,
});
const revoke = (...leases: number[]) => command("revoke", { leases, isExpiry: false });

/** Keys "a" and "b" have lease 1, "c" has none, and "t" has a TTL. Each value is "12345". */
function filled(level = LEVEL_MAX, limits = IDEMPOTENCY_LIMITS) {
  const kv = new KvProjection(limits);
  const log = new AppliedLog(kv);
  log.command(command("raiseLevel", { level }));
  log.command(command("grant", { lease: 1, ttlMs: 5000 }));
  log.command(txn([put("a", "12345", { lease: 1 }), put("b", "12345", { lease: 1 })]));
  log.set("c", "12345");
  if (level === LEVEL_MAX) log.command(txn([put("t", "12345", { ttl: 1000 })]));
  return { kv, log };
}
const stored = (written: object) => decodeStored(encodeCommand(written));

/** The memory of a one-letter key with a value of this length. */
const keyWith = (valueBytes: number) => KEY_BYTES + 1 + valueBytes;

test.each([
  ["a new key", setCommand("n", "12"), keyWith(2), keyWith(2)],
  ["a longer value", setCommand("c", "1234567"), keyWith(7), 2],
  ["a shorter value", setCommand("c", "1"), keyWith(1), 0],
  ["a delete", deleteCommand("c"), 0, 0],
  ["a grant", command("grant", { lease: 0, ttlMs: 5000 }), LEASE_BYTES, LEASE_BYTES],
  ["a revocation", revoke(1), 0, 0],
  ["a kept value", txn([put("c", null)]), keyWith(5), 0],
  ["a new TTL", txn([put("c", "12345", { ttl: 9 })]), keyWith(5) + TTL_BYTES, TTL_BYTES],
  ["another TTL", txn([put("t", "12345", { ttl: 9 })]), keyWith(5), 0],
  ["a touch", txn([touch("c"), touch("t")]), 2 * keyWith(5) + TTL_BYTES, TTL_BYTES],
  ["a counter", txn([increment("c")]), keyWith(17), 0],
  ["a new counter", txn([increment("n", 9)]), keyWith(17) + TTL_BYTES, keyWith(17) + TTL_BYTES],
  [
    "the larger branch",
    txn([put("n", "1")], [txn([put("n", "1"), remove("a", "c")]), put("m", "")]),
    keyWith(1) + keyWith(0),
    keyWith(1) + keyWith(0),
  ],
])("the growth of %s is estimated, and never too low", (_, written, totalBytes, dataBytes) => {
  const { kv, log } = filled();
  const estimates = ["total", "data"].map(
    (scope) =>
      kv.estimateGrowth(stored(written), scope) + kv.estimateHoldingGrowth(stored(written)),
  );
  expect(estimates).toEqual([totalBytes, dataBytes]);
  const before = kv.memoryUsage.dataBytes;
  log.command(written);
  expect(kv.memoryUsage.dataBytes - before).toBeLessThanOrEqual(dataBytes);
});

test.each([
  ["a set", setCommand("a", ""), 0],
  ["single keys", txn([remove("a", null), remove("b", null)]), 0],
  ["a range", txn([remove("a", "c"), put("n", "")]), 2],
  ["both branches", txn([remove("a", "b")], [remove("b", "")]), 4],
  ["nested ranges", txn([txn([], [remove("a", "d")]), txn([remove("t", "")])]), 4],
  ["leases", revoke(1, 2), 2],
])("the keys that %s may delete in bulk are counted", (_, written, count) => {
  expect(filled().kv.estimateDeletedKeys(stored(written))).toBe(count);
});

test("the memory of a state counts results, except those that its level cannot evict", () => {
  for (const [level, counted] of [
    [HISTORY_LEVEL, 1],
    [LEVEL_MAX, 3],
  ]) {
    const { kv, log } = filled(level, { ...IDEMPOTENCY_LIMITS, newerKeysMin: 2 });
    for (const idempotencyKey of ["1", "2", "3"]) log.delete("absent", { idempotencyKey });
    const resultBytes = counted * RESULT_BYTES;
    const keyBytes = kv.size * keyWith(5) + kv.expiringKeyCount * TTL_BYTES;
    const dataBytes = keyBytes + LEASE_BYTES + resultBytes;
    expect(kv.memoryUsage).toEqual({ dataBytes, resultBytes, historyBytes: 0 });
  }
});

test.each([
  ["an existing key", deleteCommand("c"), true],
  ["an absent key", deleteCommand("x"), false],
  ["another revision", deleteCommand("c", { condition: revisionIs(99) }), false],
  ["a nested range", txn([txn([], [remove("a", "b")])]), true],
  ["an empty range", txn([remove("x", "z"), remove("y", null)]), false],
  ["history", command("compact", { revision: 2 }), true],
  ["compacted history", command("compact", { revision: 0 }), false],
])("a delete of %s frees data or not", (_, written, frees) => {
  expect(filled().kv.mayFreeData(stored(written))).toBe(frees);
});

test("a cached result is counted by its size, and a session's slot only by its growth", () => {
  const { kv, log } = filled();
  const counters = Array.from({ length: 128 }, (_, at) => increment(`n${at}`));
  const growthOf = (written: object) => {
    const estimate = kv.estimateHoldingGrowth(stored(written));
    const before = kv.memoryUsage.resultBytes;
    log.command(written);
    expect(kv.memoryUsage.resultBytes - before).toBe(estimate);
    return estimate;
  };
  expect(growthOf({ ...txn(counters), idempotencyKey: "many" })).toBe(2448);
  expect(growthOf({ ...txn([txn([put("n", "")])]), idempotencyKey: "k".repeat(128) })).toBe(480);
  expect(growthOf(command("openSession", { nonce: "a".repeat(11) }))).toBe(400);
  const slot = `bs1-${kv.appliedIndex}-${"a".repeat(11)}.0`;
  expect(growthOf(setCommand("c", "", { idempotencyKey: `${slot}.1` }))).toBe(RESULT_BYTES);
  expect(growthOf(setCommand("c", "", { idempotencyKey: `${slot}.2` }))).toBe(0);
  expect(growthOf({ ...txn(counters), idempotencyKey: `${slot}.3` })).toBe(2048);
});

test("the revision that frees some bytes is the first whose compaction does", () => {
  const overwritten = () => {
    const { kv, log } = filled();
    for (const value of ["1", "22", null, "333", "4444"]) {
      if (value === null) log.delete("c");
      else log.set("c", value);
    }
    return { kv, log };
  };
  const { kv } = overwritten();
  let before = 0;
  for (let revision = 5; revision <= kv.revision; revision++) {
    const compacted = overwritten();
    compacted.log.command(command("compact", { revision }));
    const freed = kv.historyBytes - compacted.kv.historyBytes;
    if (freed === before) continue;
    expect(kv.revisionThatFrees(freed, Infinity)).toBe(revision);
    before = freed;
  }
  expect([kv.revisionThatFrees(1e9, 3), kv.revisionThatFrees(1e9, 1e9)]).toEqual([3, kv.revision]);
});
