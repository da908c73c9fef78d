import { describe, expect, test } from "bun:test";
import { decodeStored, encodeCommand, encodeCommandWithAccount } from "../../../src/codec/commands";
import type { Command } from "../../../src/model/command";
import { logIndex, revision, term } from "../../../src/model/types";
import type { CachedResult } from "../../../src/store/kv/cached-result";
import { Hash128 } from "../../../src/store/kv/hash-128";
import {
  computeFingerprint as fingerprintInPlace,
  IDEMPOTENCY_LIMITS,
  IdempotencyTable,
  sameFingerprint,
} from "../../../src/store/kv/idempotency";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { AppliedLog, deleteCommand, keyIsAbsent, revisionIs, setCommand } from "./applied-log";

const answer = (key: string, timeMs: number): CachedResult => ({
  key,
  owner: null,
  fingerprint: { a: 1, b: 2, c: 3, d: 4 },
  timeMs,
  result: { kind: "set", revision: revision(1), term: term(1), index: logIndex(1) },
});
const none = () => {};
const fingerprintOf = (command: Command) =>
  fingerprintInPlace(decodeStored(encodeCommand(command)));

/** Builds a table of `count` results. The first has time 0. */
function tableOf(count: number, limits = IDEMPOTENCY_LIMITS): IdempotencyTable {
  const table = new IdempotencyTable(limits);
  for (let number = 0; number < count; number++) table.add(answer(`key ${number}`, number));
  return table;
}

describe("cached results", () => {
  const { ageMsMin, newerKeysMin, evictionsPerEntryMax } = IDEMPOTENCY_LIMITS;

  test("use the documented retention limits", () => {
    expect({ ageMsMin, newerKeysMin }).toEqual({ ageMsMin: 600_000, newerKeysMin: 100_000 });
    expect(evictionsPerEntryMax).toBeGreaterThan(1);
  });

  test("are kept for ten minutes regardless of how many are newer", () => {
    const table = tableOf(newerKeysMin + 10);
    table.evict(ageMsMin, none);
    expect(table.get("key 0")).toHaveLength(1);
    table.evict(ageMsMin + 1, none);
    expect(table.get("key 0")).toEqual([]);
    expect(table.get("key 1")).toHaveLength(1);
  });

  test("are kept while fewer than 100,000 are newer, regardless of age", () => {
    const table = tableOf(newerKeysMin);
    table.evict(ageMsMin * 1000, none);
    expect(table.get("key 0")).toHaveLength(1);
    table.add(answer("one more", 1_000_000));
    table.evict(ageMsMin * 1000, none);
    expect(table.get("key 0")).toEqual([]);
    expect(table.get("key 1")).toHaveLength(1);
    expect(table.size).toBe(newerKeysMin);
  });

  test("are evicted oldest first, a few at a time", () => {
    const limits = { ageMsMin: 10, newerKeysMin: 2, evictionsPerEntryMax: 3 };
    const table = tableOf(9, limits);
    const gone: string[] = [];
    const evictAll = () => table.evict(1_000, ({ key }) => gone.push(key));
    evictAll();
    expect(gone).toEqual(["key 0", "key 1", "key 2"]);
    evictAll();
    evictAll();
    expect(gone).toEqual(Array.from({ length: 7 }, (_, number) => `key ${number}`));
    expect(table.size).toBe(2);
  });

  test("can be added again after the table was emptied", () => {
    const table = tableOf(1, { ageMsMin: 10, newerKeysMin: 0, evictionsPerEntryMax: 3 });
    table.evict(1_000, none);
    expect(table.size).toBe(0);
    table.add(answer("again", 2_000));
    table.evict(2_005, none);
    expect(table.get("again")).toHaveLength(1);
    table.evict(2_011, none);
    expect(table.size).toBe(0);
  });
});

describe("cached results in the projection", () => {
  const limits = { ageMsMin: 1_000, newerKeysMin: 3, evictionsPerEntryMax: 2 };

  test("age by entry timestamps, and a retry does not refresh them", () => {
    const kv = new KvProjection(limits);
    const log = new AppliedLog(kv);
    const retry = () => log.set("a", "1", { idempotencyKey: "i" });
    const first = retry();
    for (const idempotencyKey of ["j", "k", "l"]) log.set("b", "1", { idempotencyKey });
    log.timeMs += limits.ageMsMin;
    expect(retry()).toEqual(first);
    log.timeMs += 1;
    expect(retry()).toMatchObject({ kind: "set", revision: 5 });
  });

  test("are part of the state hash until they are evicted", () => {
    const [once, twice] = [new KvProjection(limits), new KvProjection(limits)];
    const [left, right] = [new AppliedLog(once), new AppliedLog(twice)];
    left.set("a", "1", { idempotencyKey: "i" });
    right.set("a", "1", { idempotencyKey: "another" });
    expect(once.stateHash).not.toBe(twice.stateHash);
    for (const log of [left, right]) {
      for (const idempotencyKey of ["j", "k", "l"]) log.set("b", "1", { idempotencyKey });
      log.timeMs += limits.ageMsMin + 1;
      log.noop();
    }
    expect(once.stateHash).toBe(twice.stateHash);
  });
});

describe("a fingerprint", () => {
  test("covers operation, key, value and conditions, but not the idempotency key", () => {
    const same = fingerprintOf(setCommand("k", "v", { idempotencyKey: "i" }));
    expect(fingerprintOf(setCommand("k", "v", { idempotencyKey: "j" }))).toEqual(same);
    const others = [
      setCommand("k", "w"),
      setCommand("kv", ""),
      setCommand("k", { kind: "json", json: "v" }),
      setCommand("k", { kind: "bytes", bytes: new TextEncoder().encode("v") }),
      setCommand("k", "v", { condition: keyIsAbsent }),
      setCommand("k", "v", { condition: revisionIs(0) }),
      setCommand("k", "v", { condition: revisionIs(1) }),
      deleteCommand("k"),
      deleteCommand("k", { condition: keyIsAbsent }),
    ].map(fingerprintOf);
    const all = [same, ...others].map(({ a, b, c, d }) => `${a},${b},${c},${d}`);
    expect(new Set(all).size).toBe(all.length);
  });

  test.each([0, 31, 32, 63, 64, 255, 256, 65_536])(
    "of a transaction with texts of %d characters is the same from its stored bytes",
    (length) => {
      const key = "k".repeat(length);
      const put = (value, rest) => ({ op: "put", key, value, lease: 0, ...rest });
      const success = [
        put({ kind: "text", text: "\ufeff".padEnd(length, "é") }, { ttl: 2 ** 32 }),
        put({ kind: "json", json: "1".repeat(length) }, { lease: 2n ** 63n }),
        put({ kind: "bytes", bytes: new Uint8Array(length) }, { ttl: { newKeyMs: 128 } }),
        { op: "increment", key, by: -length, ttlMs: null },
      ].map((operation) => ({ wantsPrevious: false, ...operation }));
      const compares = [{ key, end: null, target: "mod", relation: "less", operand: length }];
      const failure = [{ op: "txn", compares, success, failure: [] }];
      const txn = { op: "txn", idempotencyKey: null, compares, success, failure };
      const { a, b, c, d } = new Hash128().text("txn").bytes(encodeCommand(txn)).finish();
      const sent = { ...txn, idempotencyKey: "i", after: "h" };
      // The command of an entry starts at an offset.
      const record = Buffer.concat([Buffer.alloc(3), encodeCommandWithAccount(7, sent)]);
      expect(fingerprintInPlace(decodeStored(record, 3))).toEqual({ a, b, c, d });
      expect(fingerprintInPlace(sent)).toEqual({ a, b, c, d });
    },
  );

  test("equals another only if all four words match", () => {
    const one = fingerprintOf(setCommand("k", "v"));
    expect(sameFingerprint(one, { ...one })).toBe(true);
    for (const word of ["a", "b", "c", "d"] as const) {
      expect(sameFingerprint(one, { ...one, [word]: one[word] ^ 1 })).toBe(false);
    }
  });
});
