import { describe, expect, test } from "bun:test";
import { Packr } from "msgpackr";
import { crc32, crc32ByTable } from "../../src/base/crc32";
import { ByteReader, MalformedError } from "../../src/codec/byte-reader";
import { encodeRecordPayload, RECORD_HEADER_BYTES } from "../../src/codec/byte-writer";
import { COMMAND_OVERHEAD_BYTES, decodeEntries, encodeEntry } from "../../src/codec/entries";
import {
  diskId,
  type EntryDraft,
  initialConfiguration,
  logIndex,
  nodeId,
  term,
} from "../../src/model/types";

const place = { index: logIndex(2 ** 33), term: term(7), timeMs: 1_700_000_000_123 };
const drafts: readonly EntryDraft[] = [
  { kind: "noop" },
  { kind: "command", command: Uint8Array.of(1, 2, 255) },
  { kind: "command", command: new Uint8Array(0) },
  {
    kind: "configuration",
    configuration: {
      voters: [
        { id: nodeId(1), peerAddress: "127.0.0.1:9081", diskId: diskId("ab") },
        { id: nodeId(2), peerAddress: "127.0.0.1:9082", diskId: null },
      ],
      learners: [{ id: nodeId(4), peerAddress: "127.0.0.1:9084", diskId: null, stays: true }],
      removed: [
        { id: nodeId(3), diskId: diskId("cd") },
        { id: nodeId(5), diskId: null },
      ],
    },
  },
];

/** Wraps a custom payload in a record with a valid checksum. */
function record(payload: unknown): Uint8Array {
  const body = new Packr({ useRecords: false }).pack(payload);
  return encodeRecordPayload(body);
}

describe("log entries", () => {
  test("round-trip as consecutive records", () => {
    const entries = drafts.map((draft, count) =>
      encodeEntry(draft, { ...place, index: logIndex(place.index + count) }),
    );
    const bytes = Buffer.concat(entries.map((entry) => entry.record));
    const decoded = decodeEntries(new Uint8Array(bytes));
    expect(decoded).toEqual(entries);
    expect(decodeEntries(new Uint8Array(0))).toEqual([]);
  });

  test("are standard msgpack", () => {
    const { record } = encodeEntry({ kind: "command", command: Uint8Array.of(9) }, place);
    const payload = new Packr().unpack(record.subarray(RECORD_HEADER_BYTES));
    expect(payload).toEqual([1, 2 ** 33, 7, 2, place.timeMs, Buffer.of(9)]);
    expect(record.length).toBe(COMMAND_OVERHEAD_BYTES + 1);
  });

  test("are rejected if any byte is changed or missing", () => {
    for (const draft of drafts) {
      const { record } = encodeEntry(draft, place);
      for (let at = 0; at < record.length; at++) {
        const flipped = record.slice();
        flipped[at] = (flipped[at] ?? 0) ^ 0x10;
        expect(() => decodeEntries(flipped)).toThrow(MalformedError);
        if (at > 0) expect(() => decodeEntries(record.subarray(0, at))).toThrow(MalformedError);
      }
    }
  });

  test.each([
    ["an empty map", {}],
    ["a short array", [1, 1, 1]],
    ["an integer where a float is due", [1, 1, 1, 0, 1, null]],
    ["text", "x".repeat(64)],
  ])("rejects a record with a valid checksum that holds %s", (_, payload) => {
    expect(() => decodeEntries(record(payload))).toThrow(MalformedError);
  });

  test.each([
    ["no voters", null],
    ["voters that are no array", [7]],
    ["a member that is no array", [[{ id: 1 }]]],
    ["an id of zero", [[[0, "a", null]]]],
    ["an id that is text", [[["1", "a", null]]]],
    ["a missing address", [[[1]]]],
    ["a disk id that is a number", [[[1, "a", 5]]]],
    [
      "one member twice",
      [
        [
          [1, "a", null],
          [1, "b", null],
        ],
      ],
    ],
  ])("rejects a configuration with %s", (_, wire) => {
    const model = encodeEntry(
      { kind: "configuration", configuration: initialConfiguration([]) },
      place,
    );
    const body = new Packr({ useRecords: false }).pack(wire);
    const head = model.record.subarray(RECORD_HEADER_BYTES, model.record.length - 4);
    const decode = (voters: Uint8Array) =>
      decodeEntries(
        encodeRecordPayload(Buffer.concat([head, Buffer.of(0x93), voters, Buffer.of(0x90, 0x90)])),
      );
    expect(decode(Buffer.of(0x90))).toHaveLength(1);
    expect(() => decode(body)).toThrow(MalformedError);
  });

  test("are rejected if their indexes have a gap", () => {
    const first = encodeEntry({ kind: "noop" }, place);
    expect(() => decodeEntries(Buffer.concat([first.record, first.record]))).toThrow(
      MalformedError,
    );
  });
});

describe("records", () => {
  test("native and table-based checksums both compute CRC-32", () => {
    const check = new TextEncoder().encode("123456789");
    expect(crc32(check)).toBe(0xcbf43926);
    expect(crc32ByTable(check)).toBe(0xcbf43926);
    const tail = crc32(check.subarray(4), crc32(check.subarray(0, 4)));
    expect(tail).toBe(0xcbf43926);
    expect(crc32ByTable(check.subarray(4), crc32(check.subarray(0, 4)))).toBe(tail);
    expect(crc32ByTable(new Uint8Array(0))).toBe(crc32(new Uint8Array(0)));
  });

  test("checkRecord distinguishes intact, absent, truncated and corrupt records", () => {
    const whole = encodeEntry({ kind: "noop" }, place).record;
    const padded = new Uint8Array(whole.length + 20);
    padded.set(whole);
    const reader = new ByteReader("log", padded);
    expect(reader.checkRecord(0)).toBe("intact");
    expect(reader.recordEnd(0)).toBe(whole.length);
    expect(reader.checkRecord(whole.length)).toBe("absent");
    expect(reader.checkRecord(padded.length - 3)).toBe("absent");
    expect(reader.checkRecord(padded.length)).toBe("absent");
    expect(new ByteReader("log", whole.subarray(0, 20)).checkRecord(0)).toBe("cut");
    expect(new ByteReader("log", whole.subarray(0, 5)).checkRecord(0)).toBe("cut");
    const hugeClaim = whole.slice();
    hugeClaim[0] = 0x7f;
    expect(new ByteReader("log", hugeClaim).checkRecord(0)).toBe("damaged");
    const flipped = whole.slice();
    flipped[20] = 1;
    expect(new ByteReader("log", flipped).checkRecord(0)).toBe("damaged");
  });
});
