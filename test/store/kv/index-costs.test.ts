/** The shortcuts of the key indexes change no result, so these tests count work and memory. */
import { describe, expect, test } from "bun:test";
import { latin1Bytes } from "../../../src/base/bytes";
import { KeyDeadlines } from "../../../src/store/kv/key-deadlines";
import { KeyIndex } from "../../../src/store/kv/key-index";

describe("a lookup among keys with a long common prefix reads only the key it finds", () => {
  const COUNT = 1000;
  const keyOf = (id: number) => `/registry/services/${String(id).padStart(4, "0")}`;
  const ORDERS = {
    ascending: (at: number) => at,
    descending: (at: number) => COUNT - 1 - at,
    scattered: (at: number) => (at * 387) % COUNT,
  };

  test.each(Object.keys(ORDERS))("after %s inserts, and after most keys are removed", (order) => {
    let reads = 0;
    const readKey = (id: number) => {
      reads++;
      const bytes = latin1Bytes(keyOf(id));
      return { bytes, start: 0, end: bytes.length };
    };
    const index = new KeyIndex({ readKey, existsAt: () => true }, 16);
    const readsToFind = (id: number) => {
      reads = 0;
      expect(index.get(keyOf(id))).toBe(id);
      return reads;
    };
    const ids = Array.from({ length: COUNT }, (_, at) => 1 + ORDERS[order](at));
    for (const id of ids) index.add(keyOf(id), id, false, 1);
    expect(Math.max(...ids.map(readsToFind))).toBe(1);

    for (const id of ids) if (id % 10 !== 0) index.remove(keyOf(id));
    expect(Math.max(...ids.filter((id) => id % 10 === 0).map(readsToFind))).toBe(1);
  });
});

describe("the index of deadlines", () => {
  /** Returns the lengths of the `Int32Array`s that `run` creates. */
  function allocations(run: () => void): number[] {
    const lengths: number[] = [];
    const original = Int32Array;
    globalThis.Int32Array = new Proxy(original, {
      construct: (_, [length]) => {
        lengths.push(length);
        return new original(length);
      },
    });
    try {
      run();
    } finally {
      globalThis.Int32Array = original;
    }
    return lengths;
  }

  test("keeps a page of positions exactly as long as one of its keys has a TTL", () => {
    const deadlines = new KeyDeadlines();
    const newPages = (id: number) => allocations(() => deadlines.set(id, 100)).length;
    expect([1, 1023, 1024, 1].map(newPages)).toEqual([1, 0, 1, 0]);
    deadlines.delete(1);
    expect(newPages(2)).toBe(0);
    deadlines.delete(2);
    deadlines.delete(1023);
    expect([1, 1025].map(newPages)).toEqual([1, 0]);
  });

  test("doubles its heap when it is full, and halves it below a quarter", () => {
    const deadlines = new KeyDeadlines();
    deadlines.set(1, 100);
    const resizes: string[] = [];
    const record = (change: () => void) => {
      for (const length of allocations(change)) resizes.push(`${length} at ${deadlines.size}`);
    };
    for (let id = 2; id <= 40; id++) record(() => deadlines.set(id, 100));
    for (let id = 1; id <= 40; id++) record(() => deadlines.delete(id));
    expect(resizes).toEqual(["32 at 16", "64 at 32", "32 at 15", "16 at 7"]);
  });
});
