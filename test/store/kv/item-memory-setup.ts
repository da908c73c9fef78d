/** What the quick and the slow tests of `item-memory` share. */
import { expect } from "bun:test";
import type { ByteSlice } from "../../../src/codec/byte-writer";
import { encodeItem } from "../../../src/store/kv/item-bytes";
import type { ItemMemory, Slot } from "../../../src/store/kv/item-memory";
import { newItem } from "./new-item";

export const encoded = (...item: Parameters<typeof newItem>) => encodeItem(newItem(...item));

type Expected = ReadonlyMap<Slot, { readonly key: string; readonly text: string }>;

export function expectItems(memory: ItemMemory, expected: Expected): void {
  for (const [slot, { key, text }] of expected) {
    const item = memory.open(slot).toKeyValue();
    expect(item.key).toBe(key);
    expect(item.value).toEqual({ kind: "text", text });
  }
}

/** Replaces the item in `slot`. */
export function replace(memory: ItemMemory, slot: Slot, item: ByteSlice): Slot {
  memory.remove(slot);
  return memory.add(item);
}
