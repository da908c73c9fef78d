/** The loads that the client programs generate. */
import { expect, test } from "bun:test";
import type { ITxnRequest, ITxnResponse } from "etcd3";
import { Callers, type Calls, nowMs } from "../../bench/load/callers";
import { gathered, type Store } from "../../bench/load/stores";
import { nextValue } from "../../bench/load/values";

const SETS: Calls = { call: "set", keys: 1_000, valueBytes: 256 };

const storeOn = (map: Map<string, string>): Store => ({
  set: async (key, value) => map.set(key, value),
  get: async (key) => map.get(key) ?? null,
});

test("a closed loop sets every key once per cycle, each to a different value", async () => {
  const map = new Map<string, string>();
  const report = await new Callers(storeOn(map)).runClosed({ ...SETS, callers: 64, count: 1_000 });
  expect(report).toMatchObject({ operations: 1_000, errors: 0 });
  expect(new Set(map.values()).size).toBe(1_000);
});

test("an open loop counts latency from the scheduled arrival", async () => {
  const load = { ...SETS, perSecond: 200, seconds: 0.5 };
  const report = await new Callers(storeOn(new Map())).runOpen(load, (timesMs, onArrival) => {
    for (const _ of timesMs) onArrival(nowMs() - 60_000);
  });
  expect(report.operations).toBe(100);
  expect(report.metrics.p50Ms).toBeGreaterThanOrEqual(60_000);
});

test("values compress by no more than a quarter", () => {
  const text = Array.from({ length: 100 }, () => nextValue(10_240)).join("");
  expect(text).toHaveLength(1_024_000);
  expect(Bun.zstdCompressSync(text).length).toBeGreaterThan(0.74 * text.length);
});

test("compressible values differ, have the full size, and compress to about a fifth", async () => {
  const map = new Map<string, string>();
  const load = { ...SETS, valueBytes: 4_096, isCompressible: true, callers: 64, count: 1_000 };
  await new Callers(storeOn(map)).runClosed(load);
  const text = [...new Set(map.values())].join("");
  expect(text).toHaveLength(4_096_000);
  expect(Bun.zstdCompressSync(text).length / text.length).toBeWithin(0.15, 0.25);
});

test("batching by hand sends one transaction per turn, and returns each result", async () => {
  const sizes: number[] = [];
  const txn = async ({ success = [] }: ITxnRequest) => {
    sizes.push(success.length);
    const responses = success.map(({ request_range }) => ({
      response_range: { kvs: [{ value: request_range?.key }] },
    }));
    return { responses } as ITxnResponse;
  };
  const store = gathered({ txn });
  expect(await Promise.all([store.get("a"), store.get("b")])).toEqual(["a", "b"]);
  expect(await store.get("c")).toBe("c");
  expect(sizes).toEqual([2, 1]);
});
