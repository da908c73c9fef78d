/** Exposes the bytes of a stored item, so that tests can corrupt them. */

import type { Key } from "../../../src/model/types";
import { ItemFields } from "../../../src/store/kv/item-bytes";
import type { KvProjection } from "../../../src/store/kv/kv-projection";

/** The location of a value's bytes. */
interface ValueMemory {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/** Locates a key's current value. Returns null if the key does not exist. */
export function memoryOf(projection: KvProjection, key: Key): ValueMemory | null {
  const { toKeyValue } = ItemFields.prototype;
  const found: ValueMemory[] = [];
  ItemFields.prototype.toKeyValue = function (...args) {
    found.push({ bytes: this.bytes, start: this.valueStart, end: this.valueEnd });
    return toKeyValue.apply(this, args);
  };
  try {
    projection.get(key);
  } finally {
    ItemFields.prototype.toKeyValue = toKeyValue;
  }
  return found[0] ?? null;
}
