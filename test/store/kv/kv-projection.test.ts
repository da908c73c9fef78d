import { describe, expect, test } from "bun:test";
import { AssertionError } from "../../../src/base/assert";
import { MalformedError } from "../../../src/codec/byte-reader";
import { encodeEntry } from "../../../src/codec/entries";
import { textOfKey, textToKey } from "../../../src/model/key";
import { spanOfPrefix } from "../../../src/model/txn";
import { type LogEntry, logIndex, type Revision, term } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { readRange } from "../../support/projection-reads";
import { AppliedLog, keyIsAbsent, revisionIs, text } from "./applied-log";
import { type KeyRange, pageOf } from "./pages";

function fresh() {
  const kv = new KvProjection();
  return { kv, log: new AppliedLog(kv) };
}

const everything: KeyRange = { prefix: "", after: null, limit: 1_000_000, bytesMax: 2 ** 30 };
const keysOf = (kv: KvProjection, range: Partial<KeyRange> = {}) =>
  pageOf(kv, {
    ...everything,
    ...range,
    prefix: textToKey(range.prefix ?? ""),
    after: range.after ? textToKey(range.after) : (range.after ?? null),
  }).items.map((item) => textOfKey(item.key));

describe("revisions", () => {
  test("increase with every set, even of the same value, and every effective delete", () => {
    const { kv, log } = fresh();
    expect(log.set("a", "1")).toEqual({ kind: "set", ...log.decided(1) });
    expect(log.set("a", "1")).toEqual({ kind: "set", ...log.decided(2) });
    expect(log.delete("a")).toEqual({ kind: "deleted", deleted: true, ...log.decided(3) });
    expect(kv.revision).toBe(3 as Revision);
  });

  test("ignore a delete of a missing key, a failed condition, a no-op and a configuration", () => {
    const { kv, log } = fresh();
    log.set("a", "1");
    expect(log.delete("b")).toEqual({ kind: "deleted", deleted: false, ...log.decided(1) });
    expect(log.set("a", "2", { condition: keyIsAbsent })).toEqual({
      kind: "preconditionFailed",
      modRevision: 1 as Revision,
      ...log.decided(1),
    });
    expect(log.noop()).toBeNull();
    expect(log.configuration()).toBeNull();
    expect(kv.revision).toBe(1 as Revision);
    expect(kv.appliedIndex).toBe(logIndex(5));
  });

  test("a key tracks its createRevision, modRevision and version", () => {
    const { kv, log } = fresh();
    log.set("other", "x");
    log.set("a", "1");
    log.set("other", "y");
    log.set("a", "2");
    expect(kv.get("a")).toEqual({
      key: "a",
      value: text("2"),
      createRevision: 2 as Revision,
      modRevision: 4 as Revision,
      version: 2,
    });
    log.delete("a");
    expect(kv.get("a")).toBeUndefined();
    log.set("a", "3");
    expect(kv.get("a")).toMatchObject({ createRevision: 6, modRevision: 6, version: 1 });
    expect(kv.size).toBe(2);
  });

  test("a result has the term of the entry that produced it", () => {
    const { log } = fresh();
    log.set("a", "1");
    log.currentTerm = term(7);
    expect(log.set("a", "2")).toMatchObject({ term: 7, index: 2 });
  });
});

describe("conditions", () => {
  test("ifRevision holds only at the key's current revision", () => {
    const { log } = fresh();
    log.set("a", "1");
    log.set("b", "1");
    expect(log.set("a", "2", { condition: revisionIs(2) })).toMatchObject({
      kind: "preconditionFailed",
      modRevision: 1,
    });
    expect(log.set("a", "2", { condition: revisionIs(1) })).toMatchObject({ kind: "set" });
    expect(log.delete("a", { condition: revisionIs(1) })).toMatchObject({
      kind: "preconditionFailed",
      modRevision: 3,
    });
    expect(log.delete("a", { condition: revisionIs(3) })).toMatchObject({ deleted: true });
  });

  test("ifRevision never holds for a missing key, not even with 0", () => {
    const { log } = fresh();
    for (const wanted of [0, 1]) {
      const condition = revisionIs(wanted);
      const failed = { kind: "preconditionFailed", modRevision: 0 };
      expect(log.set("a", "1", { condition })).toMatchObject(failed);
      expect(log.delete("a", { condition })).toMatchObject(failed);
    }
  });

  test("IF_ABSENT allows one create, and makes a delete a no-op", () => {
    const { log } = fresh();
    const condition = keyIsAbsent;
    expect(log.delete("a", { condition })).toMatchObject({ kind: "deleted", deleted: false });
    expect(log.set("a", "1", { condition })).toMatchObject({ kind: "set" });
    expect(log.set("a", "2", { condition })).toMatchObject({ kind: "preconditionFailed" });
    expect(log.delete("a", { condition })).toMatchObject({ kind: "preconditionFailed" });
  });
});

describe("values and keys", () => {
  test.each([
    text(""),
    { kind: "json", json: "null" } as const,
    { kind: "bytes", bytes: new Uint8Array([0, 255]) } as const,
  ])("round-trips %p", (value) => {
    const { kv, log } = fresh();
    log.set("a", value);
    expect(kv.get("a")?.value).toEqual(value);
  });

  test("accepts JavaScript's built-in property names as keys", () => {
    const { kv, log } = fresh();
    const names = ["__proto__", "constructor", "hasOwnProperty", "toString", ""];
    for (const name of names) expect(kv.get(name)).toBeUndefined();
    for (const name of names) log.set(name, `value of ${name}`, { idempotencyKey: name });
    for (const name of names) expect(kv.get(name)?.value).toEqual(text(`value of ${name}`));
    expect(keysOf(kv)).toEqual([...names].sort());
    for (const name of names) log.delete(name);
    expect(kv.size).toBe(0);
  });
});

describe("listing", () => {
  const keys = ["a", "a/1", "a/2", "a/😀", "a/\uFFFD", "b", "é", "z"];
  function listed() {
    const { kv, log } = fresh();
    for (const key of [...keys].reverse()) log.set(key, "0123456789");
    return kv;
  }

  test("sorts keys by their UTF-8 bytes", () => {
    const byBytes = [...keys].sort((x, y) => Buffer.compare(Buffer.from(x), Buffer.from(y)));
    expect(keysOf(listed())).toEqual(byBytes);
    expect(byBytes.indexOf("a/\uFFFD")).toBeLessThan(byBytes.indexOf("a/😀"));
  });

  test("a prefix finds every key that begins with its bytes, the prefix itself included", () => {
    const kv = listed();
    expect(keysOf(kv, { prefix: "a" })).toEqual(["a", "a/1", "a/2", "a/\uFFFD", "a/😀"]);
    expect(keysOf(kv, { prefix: "a/" })).toEqual(["a/1", "a/2", "a/\uFFFD", "a/😀"]);
    expect(keysOf(kv, { prefix: "a/😀" })).toEqual(["a/😀"]);
    expect(keysOf(kv, { prefix: "c" })).toEqual([]);
  });

  test("after is exclusive, whether or not that key exists", () => {
    const kv = listed();
    expect(keysOf(kv, { prefix: "a/", after: "a/1" })).toEqual(["a/2", "a/\uFFFD", "a/😀"]);
    expect(keysOf(kv, { prefix: "a/", after: "a/10" })).toEqual(["a/2", "a/\uFFFD", "a/😀"]);
    expect(keysOf(kv, { prefix: "a/", after: "" })).toEqual(["a/1", "a/2", "a/\uFFFD", "a/😀"]);
    expect(keysOf(kv, { prefix: "a/", after: "b" })).toEqual([]);
  });

  test("limit ends a page, and more says whether there is another", () => {
    const kv = listed();
    expect(pageOf(kv, { ...everything, prefix: "a", limit: 4 })).toMatchObject({ more: true });
    expect(pageOf(kv, { ...everything, prefix: "a", limit: 5 })).toMatchObject({ more: false });
    expect(keysOf(kv, { prefix: "a", limit: 2 })).toEqual(["a", "a/1"]);
  });

  test("computes the size of a page without reading its values", () => {
    const kv = listed();
    expect(readRange(kv, { ...spanOfPrefix(""), bytesMax: 24 }).byteLength).toBe(24);
    expect(readRange(kv, spanOfPrefix("c")).byteLength).toBe(0);
    const sizeOf = (name: string) => readRange(kv, { key: textToKey(name), end: null }).byteLength;
    expect(["a/1", "é", "c"].map(sizeOf)).toEqual([13, 12, 0]);
  });

  test("bytesMax limits a page, which still has at least one item", () => {
    const kv = listed();
    // "a" and "a/1" take 11 and 13 bytes, "é" takes 12.
    expect(pageOf(kv, { ...everything, bytesMax: 24 })).toMatchObject({ more: true });
    expect(keysOf(kv, { bytesMax: 23 })).toEqual(["a"]);
    expect(keysOf(kv, { bytesMax: 24 })).toEqual(["a", "a/1"]);
    expect(keysOf(kv, { bytesMax: 0 })).toEqual(["a"]);
    expect(keysOf(kv, { prefix: "é", bytesMax: 12 })).toEqual(["é"]);
    expect(keysOf(kv, { after: "b", bytesMax: 22 })).toEqual(["z"]);
    expect(keysOf(kv, { after: "b", bytesMax: 23 })).toEqual(["z", "é"]);
  });
});

describe("byteLength", () => {
  test("counts only the current keys and values", () => {
    const { kv, log } = fresh();
    expect(kv).toMatchObject({ size: 0, byteLength: 0, cachedResultCount: 0 });
    log.set("key", "a".repeat(100));
    log.set("key", "value", { idempotencyKey: "retry" });
    log.set("k", { kind: "json", json: "null" });
    log.set("é", { kind: "bytes", bytes: new Uint8Array(9) });
    expect(kv).toMatchObject({ size: 3, byteLength: 8 + 5 + 11, cachedResultCount: 1 });
    log.delete("key");
    log.delete("absent");
    expect(kv).toMatchObject({ size: 2, byteLength: 5 + 11, cachedResultCount: 1 });
  });
});

describe("idempotency keys", () => {
  test("a retry returns the first result without a second effect, even in a later term", () => {
    const { kv, log } = fresh();
    const first = log.set("a", "1", { idempotencyKey: "i" });
    log.set("a", "2");
    log.currentTerm = term(4);
    expect(log.set("a", "1", { idempotencyKey: "i" })).toEqual(first);
    expect(first).toMatchObject({ revision: 1, term: 1, index: 1 });
    expect(kv.get("a")?.value).toEqual(text("2"));
    expect(kv.revision).toBe(2 as Revision);
  });

  test("a retry of a failed condition or a delete returns the first result", () => {
    const { log } = fresh();
    log.set("a", "1");
    const condition = keyIsAbsent;
    const failed = log.set("a", "2", { condition, idempotencyKey: "i" });
    const deleted = log.delete("a", { idempotencyKey: "j" });
    expect(log.set("a", "2", { condition, idempotencyKey: "i" })).toEqual(failed);
    expect(log.delete("a", { idempotencyKey: "j" })).toEqual(deleted);
    expect(failed).toMatchObject({ kind: "preconditionFailed", modRevision: 1 });
    expect(deleted).toMatchObject({ deleted: true });
  });

  test("reusing a key for a different request is a mismatch and has no effect", () => {
    const { kv, log } = fresh();
    const idempotencyKey = "i";
    log.set("a", "1", { idempotencyKey });
    const mismatch = () => ({ kind: "idempotencyMismatch" as const, ...log.decided(1) });
    expect(log.set("a", "2", { idempotencyKey })).toEqual(mismatch());
    expect(log.set("b", "1", { idempotencyKey })).toEqual(mismatch());
    expect(log.set("a", { kind: "json", json: "1" }, { idempotencyKey })).toEqual(mismatch());
    expect(log.set("a", "1", { idempotencyKey, condition: keyIsAbsent })).toEqual(mismatch());
    expect(log.set("a", "1", { idempotencyKey, condition: revisionIs(0) })).toEqual(mismatch());
    expect(log.delete("a", { idempotencyKey })).toEqual(mismatch());
    expect(log.set("a", "1", { idempotencyKey })).toMatchObject({ kind: "set", index: 1 });
    expect(kv.revision).toBe(1 as Revision);
  });
});

describe("invalid entries", () => {
  const entry = (index: number, command: Uint8Array): LogEntry =>
    encodeEntry({ kind: "command", command }, { index: logIndex(index), term: term(1), timeMs: 0 });

  test("rejects an entry that is out of order", () => {
    const { kv, log } = fresh();
    log.noop();
    expect(() => kv.apply(entry(1, new Uint8Array(0)))).toThrow(AssertionError);
    expect(() => kv.apply(entry(3, new Uint8Array(0)))).toThrow(AssertionError);
  });

  test("rejects a malformed command without changing the state", () => {
    const { kv } = fresh();
    const before = kv.stateHash;
    expect(() => kv.apply(entry(1, new Uint8Array([0xc0])))).toThrow(MalformedError);
    expect(kv.stateHash).toBe(before);
  });
});
