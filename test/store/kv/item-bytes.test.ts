/** Tests encoding an item and parsing it at an offset. */
import { describe, expect, test } from "bun:test";
import { ByteReader, MalformedError } from "../../../src/codec/byte-reader";
import { ByteWriter } from "../../../src/codec/byte-writer";
import { textToKey } from "../../../src/model/key";
import { type KeyValue, revision } from "../../../src/model/types";
import { encodeItem, ItemFields, type NewItem } from "../../../src/store/kv/item-bytes";
import { newItem } from "./new-item";

const START = 7;

/** Returns the encoded item after some padding, and its end offset. */
function written(item: NewItem): { bytes: Uint8Array; end: number } {
  const writer = new ByteWriter().append(new Uint8Array(START)).copy(encodeItem(item));
  const end = writer.length;
  return { bytes: writer.u32(0).take(), end };
}

function fieldsOf(bytes: Uint8Array): ItemFields {
  return new ItemFields().read(new ByteReader("item").open(bytes, START));
}

const TEXTS = ["", "a", "1234567", "é", "123é", "€uro", "😀", "x".repeat(300), "ä".repeat(70)];

describe("item encoding", () => {
  test.each(TEXTS)("round-trips %j", (text) => {
    for (const kind of ["text", "json", "bytes"] as const) {
      const item = { ...newItem(text, text, 2 ** 40, kind), version: 300 };
      const { bytes, end } = written({ ...item, createRevision: revision(5) });
      const fields = fieldsOf(bytes);
      const utf8 = new TextEncoder().encode(text);
      const value = {
        text: { kind, text },
        json: { kind, json: text },
        bytes: { kind, bytes: utf8 },
      };
      const revisions = { createRevision: revision(5), modRevision: revision(2 ** 40) };
      const expected = { key: textToKey(text), value: value[kind], ...revisions, version: 300 };
      expect(fields.toKeyValue()).toEqual(expected as KeyValue);
      expect(fields).toMatchObject({ start: START, end, byteLength: 2 * utf8.length, kind });
      expect(end).toBeLessThanOrEqual(bytes.length);
    }
  });

  test("ignores the ASCII flag that earlier versions set", () => {
    const { bytes } = written(newItem("k", "value"));
    // The kind is followed by one-byte lengths for the key and the value.
    for (const at of [START + 1, START + 3]) bytes[at] = (bytes[at] ?? 0) | 1;
    const { key, value } = fieldsOf(bytes).toKeyValue();
    expect({ key, value }).toEqual({ key: textToKey("k"), value: { kind: "text", text: "value" } });
  });

  test("copies the bytes when decoding", () => {
    const { bytes } = written(newItem("k", "value", 1, "bytes"));
    const { value } = fieldsOf(bytes).toKeyValue();
    bytes.fill(0);
    expect(value).toEqual({ kind: "bytes", bytes: new TextEncoder().encode("value") });
  });

  test("throws for an item truncated at any length", () => {
    const { bytes, end } = written(newItem("key", "value", 2 ** 30));
    for (let length = START; length < end; length++) {
      expect(() => fieldsOf(bytes.subarray(0, length))).toThrow(MalformedError);
    }
    fieldsOf(bytes.subarray(0, end));
  });
});
