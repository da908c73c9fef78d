import { expect, test } from "bun:test";
import { spanOfPage } from "../../../src/store/kv/key-pages";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { AppliedLog } from "./applied-log";

const KEYS = ["a", "a\0", "a/1", "a\xff", "a\xff\xff", "b", "\xff", "\xff\xff"];
const BOUNDS = ["", "a/", "a/0", "c", ...KEYS];
const LIMITS = [0, 1, 3, 100];

const setCommand = {
  op: "set",
  value: { kind: "bytes", bytes: new Uint8Array([1]) },
  condition: null,
  idempotencyKey: null,
};
const kv = new KvProjection();
const log = new AppliedLog(kv);
log.command({ op: "raiseLevel", idempotencyKey: null, level: 4 });
for (const key of [...KEYS, "a/0"]) {
  log.command({ ...setCommand, key });
}
log.delete("a/0");

const keysOf = ({ items }) => items.map(({ key }) => key);
const sizeOf = (keys) => keys.reduce((sum, key) => sum + kv.byteLengthOf(key), 0);

test.each(LIMITS)("lists and measures up to %d keys for every prefix and cursor", (limit) => {
  for (const prefix of BOUNDS) {
    for (const after of [null, ...BOUNDS]) {
      const range = { prefix, after, limit, bytesMax: 1000 };
      const all = KEYS.filter((key) => key.startsWith(prefix) && (after === null || key > after));
      const page = kv.list(range);
      expect([keysOf(page), page.more]).toEqual([all.slice(0, limit), all.length > limit]);
      expect(kv.byteLengthOfRange(spanOfPage(range), range)).toBe(sizeOf(keysOf(page)));
    }
  }
});

test.each(LIMITS)("reads and measures up to %d keys of a span, and counts all", (limit) => {
  for (const key of BOUNDS) {
    for (const end of [null, ...BOUNDS]) {
      const all = KEYS.filter((found) =>
        end === null ? found === key : found >= key && (end === "" || found < end),
      );
      const result = kv.within({ key, end }, { limit, keysOnly: false });
      expect([keysOf(result), result.count]).toEqual([all.slice(0, limit), all.length]);
      expect(kv.byteLengthOfRange({ key, end }, { limit })).toBe(sizeOf(keysOf(result)));
    }
  }
});
