/** The slow cases of `item-memory.test.ts`. */

import { describe, expect, test } from "bun:test";
import { CHUNK_BYTES_MAX, CHUNK_BYTES_MIN, ItemMemory } from "../../../src/store/kv/item-memory";
import { seededRandom } from "../../support/seeded-random";
import { encoded, expectItems, replace } from "./item-memory-setup";

describe("ItemMemory", () => {
  test("uses a few KiB for a few items, and at most 1.25 times the live size for many", () => {
    const memory = new ItemMemory();
    const slots = [memory.add(encoded("k", "v"))];
    expect(memory.byteLength).toBe(CHUNK_BYTES_MIN);
    const text = "x".repeat(980);
    for (let count = 1; count < 4_000; count++) slots.push(memory.add(encoded(`${count}`, text)));
    const { below } = seededRandom("item memory space");
    let largest = 0;
    for (let write = 0; write < 40_000; write++) {
      const at = below(slots.length);
      slots[at] = replace(memory, slots[at] ?? 0, encoded(`${write}`, text));
      largest = Math.max(largest, memory.byteLength);
    }
    expect(largest).toBeLessThan(1.25 * 4_000 * 1_005 + CHUNK_BYTES_MAX);
    for (const slot of slots) memory.remove(slot);
    // The current chunk is retained.
    expect(memory.byteLength).toBeLessThanOrEqual(CHUNK_BYTES_MAX);
  });

  test("wastes little space when short items lie between removed long ones", () => {
    // Items larger than a chunk, exactly as large, and too large for two to share one.
    for (const length of [2 * CHUNK_BYTES_MAX, CHUNK_BYTES_MAX - 100, 0.7 * CHUNK_BYTES_MAX]) {
      const memory = new ItemMemory();
      const long = () => encoded("long", "x".repeat(length));
      let slot = memory.add(long());
      const texts = Array.from({ length: 100 }, (_, at) => `${at} `.repeat(500));
      const slots = texts.map((text, at) => {
        slot = replace(memory, slot, long());
        return memory.add(encoded(`short ${at}`, text));
      });
      expect(memory.byteLength).toBeLessThan(
        length + 2 * CHUNK_BYTES_MAX + 2 * texts.join("").length,
      );
      expectItems(
        memory,
        new Map(slots.map((short, at) => [short, { key: `short ${at}`, text: texts[at] ?? "" }])),
      );
      expect(memory.open(slot).key()).toBe("long");
    }
  });
});
