/** Tests that the arena finds items after they move, and frees unused memory. */
import { describe, expect, test } from "bun:test";
import type { ByteSlice } from "../../../src/codec/byte-writer";
import { encodeItem } from "../../../src/store/kv/item-bytes";
import {
  CHUNK_BYTES_MAX,
  CHUNK_BYTES_MIN,
  ItemMemory,
  type Slot,
} from "../../../src/store/kv/item-memory";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { newItem } from "./new-item";

const encoded = (...item: Parameters<typeof newItem>) => encodeItem(newItem(...item));

type Expected = ReadonlyMap<Slot, { readonly key: string; readonly text: string }>;

function expectItems(memory: ItemMemory, expected: Expected): void {
  for (const [slot, { key, text }] of expected) {
    const item = memory.open(slot).toKeyValue();
    expect(item.key).toBe(key);
    expect(item.value).toEqual({ kind: "text", text });
  }
}

/** Replaces the item in `slot`. */
function replace(memory: ItemMemory, slot: Slot, item: ByteSlice): Slot {
  memory.remove(slot);
  return memory.add(item);
}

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
