import { expect, test } from "bun:test";
import { setTxn } from "../../../src/model/single-key";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { readRange } from "../../support/projection-reads";
import { AppliedLog } from "./applied-log";
import { spanAfter } from "./pages";

const KEYS = ["a", "a\0", "a/1", "a\xff", "a\xff\xff", "b", "\xff", "\xff\xff"];
const BOUNDS = ["", "a/", "a/0", "c", ...KEYS];
const LIMITS = [0, 1, 3, 100];

const value = { kind: "bytes", bytes: new Uint8Array([1]) };
const kv = new KvProjection();
const log = new AppliedLog(kv);
log.command({ op: "raiseLevel", idempotencyKey: null, level: 4 });
for (const key of [...KEYS, "a/0"]) {
  log.command({ op: "txn", idempotencyKey: null, ...setTxn(key, value) });
}
log.delete("a/0");

const keysOf = (range) => range.items().map(({ key }) => key);
const sizeOf = (keys) => keys.join("").length + keys.length;

test.each(LIMITS)("lists and measures up to %d keys for every prefix and cursor", (limit) => {
  for (const prefix of BOUNDS) {
    for (const after of [null, ...BOUNDS]) {
      const all = KEYS.filter((key) => key.startsWith(prefix) && (after === null || key > after));
      const page = readRange(kv, { ...spanAfter(prefix, after), limit, bytesMax: 1000 });
      expect([keysOf(page), page.more]).toEqual([all.slice(0, limit), all.length > limit]);
      expect(page.byteLength).toBe(sizeOf(keysOf(page)));
    }
  }
});

test.each(LIMITS)("reads and measures up to %d keys of a span, and counts all", (limit) => {
  for (const key of BOUNDS) {
    for (const end of [null, ...BOUNDS]) {
      const all = KEYS.filter((found) =>
        end === null ? found === key : found >= key && (end === "" || found < end),
      );
      const range = readRange(kv, { key, end, limit, countsAll: true });
      expect([keysOf(range), range.count]).toEqual([all.slice(0, limit), all.length]);
      expect(range.byteLength).toBe(sizeOf(keysOf(range)));
    }
  }
});

test("measures only keys when it returns no values, also at an earlier revision", () => {
  const range = readRange(kv, { key: "a/", end: "a0", keysOnly: true, revision: kv.revision - 1 });
  expect([keysOf(range), range.byteLength]).toEqual([["a/0", "a/1"], 6]);
});

test("measures the history of a key without reading it", () => {
  const history = kv.history("a/0", { before: null, limit: 9, bytesMax: 1000 });
  expect(history.changes().map(({ item }) => item?.version ?? null)).toEqual([null, 1]);
  expect(history.byteLength).toBe(7);
});
