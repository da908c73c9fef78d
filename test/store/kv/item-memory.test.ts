/** Tests that the arena finds items after they move, and frees unused memory. */

import { describe, expect, test } from "bun:test";
import {
  CHUNK_BYTES_MAX,
  CHUNK_BYTES_MIN,
  ItemMemory,
  type Slot,
} from "../../../src/store/kv/item-memory";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { encoded, expectItems, replace } from "./item-memory-setup";

describe("ItemMemory", () => {
  test("frees an empty chunk's buffer without waiting for the garbage collector", () => {
    const memory = new ItemMemory();
    const add = () => memory.add(encoded("key", "x".repeat(1000)));
    const slots = Array.from({ length: (2 * CHUNK_BYTES_MIN) / 1000 }, add);
    const { buffer } = memory.open(slots[0]).bytes;
    for (const slot of slots) memory.remove(slot);
    expect(buffer.byteLength).toBe(0);
  });

  test("returns every item after random adds, removals and moves", () => {
    const seeds = seededRandom("item memory");
    for (let round = 0; round < 12; round++) {
      const { below, pick } = randomFrom(seeds.below(2 ** 31));
      const memory = new ItemMemory();
      const items = new Map<Slot, { key: string; text: string }>();
      // Some items exceed the initial chunk size, and some the maximum.
      const lengths = pick([[20], [20, 3_000], [20, 900]]);
      for (let step = 0; step < 300; step++) {
        const [key, text] = [
          `key ${step}`,
          "x".repeat(step % 97 === 96 ? CHUNK_BYTES_MAX + 1 : below(pick(lengths))),
        ];
        const slot = items.size > 0 ? pick([...items.keys()]) : 0;
        const chance = below(10);
        if (items.size > 0 && chance < 5) {
          items.delete(slot);
          items.set(replace(memory, slot, encoded(key, text)), { key, text });
        } else if (items.size > 0 && chance < 7) {
          memory.remove(slot);
          items.delete(slot);
        } else {
          const added = memory.add(encoded(key, text));
          expect(items.has(added)).toBe(false);
          items.set(added, { key, text });
        }
      }
      expectItems(memory, items);
    }
  });

  test("accepts an item from another ItemMemory unchanged", () => {
    const [memory, other] = [new ItemMemory(), new ItemMemory()];
    const slot = other.add(encoded("ä", "€"));
    const fields = other.open(slot);
    const copied = memory.add(fields);
    expect(memory.open(copied).toKeyValue()).toEqual(other.open(slot).toKeyValue());
  });

  test("frees the old values of a key regardless of their size", () => {
    const memory = new ItemMemory();
    memory.add(encoded("still", "here"));
    let slot = memory.add(encoded("hot", "1"));
    for (let write = 0; write < 20; write++) {
      const text = "x".repeat(write % 2 === 0 ? 3 * CHUNK_BYTES_MAX : 10);
      slot = replace(memory, slot, encoded("hot", text));
    }
    expect(memory.byteLength).toBeLessThan(5 * CHUNK_BYTES_MAX);
    expect(memory.open(slot).toKeyValue().value).toEqual({ kind: "text", text: "x".repeat(10) });
  });

  test("moves nothing when items are removed in the order of their creation", () => {
    const memory = new ItemMemory();
    const add = () => {
      const slot = memory.add(encoded("key", "x".repeat(400)));
      return { slot, bytes: memory.extentOf(slot).bytes };
    };
    const queue = Array.from({ length: 5_000 }, add);
    for (let at = 0; at < 10_000; at++) {
      expect(memory.extentOf(queue[at].slot).bytes === queue[at].bytes).toBe(true);
      memory.remove(queue[at].slot);
      queue.push(add());
    }
  });

  test("makes the space of scattered small items available to large ones", () => {
    const memory = new ItemMemory();
    const slots = Array.from({ length: 40_000 }, () => memory.add(encoded("key", "x".repeat(80))));
    const full = memory.byteLength;
    for (const slot of slots) if (slot % 10 !== 0) memory.remove(slot);
    for (let added = 0; added < 0.7 * full; added += 100_000) {
      memory.add(encoded("large", "x".repeat(100_000)));
    }
    expect(memory.byteLength).toBeLessThan(full + CHUNK_BYTES_MAX);
  });

  test("reuses freed slots", () => {
    const memory = new ItemMemory();
    const slot = memory.add(encoded("old", "1"));
    memory.remove(slot);
    expect(() => memory.open(slot)).toThrow("an allocated slot has a chunk");
    expect(memory.add(encoded("new", "2"))).toBe(slot);
  });
});
