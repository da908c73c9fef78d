/** The memory in which a state holds an item, for tests that change it behind the state's back. */

import type { Key } from "../../../src/model/types";
import { ItemFields } from "../../../src/store/kv/item-bytes";
import type { KvProjection } from "../../../src/store/kv/kv-projection";

/** Where a value's bytes are. */
interface ValueMemory {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/** That of a key's present value; null where the key is absent. */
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
