import { textToKey } from "../../../src/model/key";
import { revision, type Value } from "../../../src/model/types";
import type { NewItem } from "../../../src/store/kv/item-bytes";

/** The text item that setting a new key at `modRevision` creates. */
export function newItem(
  key: string,
  text: string,
  modRevision = 1,
  kind: Value["kind"] = "text",
): NewItem {
  const utf8 = new TextEncoder().encode(text);
  // The value is surrounded by other bytes, as in an entry's record.
  const bytes = new Uint8Array(utf8.length + 5);
  bytes.set(utf8, 3);
  const value = { kind, bytes, start: 3, end: 3 + utf8.length };
  const at = revision(modRevision);
  return { key: textToKey(key), value, createRevision: at, modRevision: at, version: 1, lease: 0 };
}
