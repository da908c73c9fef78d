/** Any corruption of a snapshot must be detected and reported before its state is used. */
import { describe, expect, test } from "bun:test";
import { crc32 } from "../../../src/base/crc32";
import { encodeRecordPayload, RECORD_HEADER_BYTES } from "../../../src/codec/byte-writer";
import { StartupError } from "../../../src/model/errors";
import { clusterId, logIndex, term } from "../../../src/model/types";
import { encodePreamble, PREAMBLE_BYTES } from "../../../src/store/directory/data-files";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { SnapshotDamagedError } from "../../../src/store/ports";
import {
  BLOCK_BYTES_MAX,
  encodeBlock,
  encodeEnd,
  encodeHead,
  ITEMS,
  SNAPSHOT_FORMAT,
} from "../../../src/store/snapshots/snapshot-format";
import { type ExpectedSnapshot, loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { AppliedLog } from "../kv/applied-log";
import { foldOf, snapshotOf, sourceOf } from "./snapshot-rig";

const makeProjection = () => new KvProjection();
const load = (bytes: Uint8Array, expected: ExpectedSnapshot = {}) =>
  loadSnapshot({ file: sourceOf(bytes), expected, makeProjection });

/** Returns the loader's error message. */
function damage(bytes: Uint8Array, expected?: ExpectedSnapshot): string {
  try {
    load(bytes, expected);
  } catch (error) {
    if (error instanceof SnapshotDamagedError) return error.message;
    throw error;
  }
  return expect.unreachable();
}

const sample = snapshotOf(foldOf(60));
const [preamble, head, ...rest] = sample.chunks as [Uint8Array, Uint8Array, ...Uint8Array[]];
const blocks = rest.slice(0, -1);

/** Builds a file from these records with a matching `END` record. */
function fileOf(...records: readonly Uint8Array[]): Uint8Array {
  const before = Buffer.concat([preamble, ...records]);
  return Buffer.concat([before, encodeEnd({ records: records.length, checksum: crc32(before) })]);
}

describe("a small snapshot", () => {
  test("is valid, and unchanged when the test helper reassembles it", () => {
    expect(load(sample.bytes).state.stateHash).toBe(foldOf(60).stateHash);
    expect(fileOf(head, ...blocks)).toEqual(Buffer.from(sample.bytes));
    expect(blocks.length).toBeGreaterThan(3);
  });

  test("is rejected if any bit is flipped", () => {
    for (let byte = 0; byte < sample.bytes.length; byte++) {
      const bytes = sample.bytes.slice();
      bytes[byte] = (bytes[byte] ?? 0) ^ (1 << (byte % 8));
      expect(damage(bytes)).toMatch(/^sample: damaged at byte \d+ \(.+\)$/);
    }
  });

  test("is rejected if it is truncated or has trailing bytes", () => {
    for (let length = 0; length < sample.bytes.length; length++) {
      expect(damage(sample.bytes.subarray(0, length))).toContain("sample: damaged at byte");
    }
    const longer = Buffer.concat([sample.bytes, new Uint8Array(1)]);
    expect(damage(longer)).toContain("unexpected bytes after the last record");
  });

  test("is rejected if any range is zeroed or misplaced", () => {
    for (let start = 0; start < sample.bytes.length; start += 7) {
      const zeroed = Uint8Array.from(sample.bytes);
      zeroed.fill(0, start, start + 40);
      damage(zeroed);
      const misplaced = Uint8Array.from(sample.bytes);
      misplaced.copyWithin(start, start / 2, start / 2 + 40);
      if (Buffer.compare(misplaced, sample.bytes) !== 0) damage(misplaced);
    }
  });

  test("is rejected after a read error", () => {
    const file = {
      ...sourceOf(sample.bytes),
      read: () => {
        throw new Error("EIO");
      },
    };
    expect(() => loadSnapshot({ file, expected: {}, makeProjection })).toThrow("cannot be read");
  });
});

describe("a snapshot with valid record checksums", () => {
  test("is rejected if a block is missing, duplicated or out of order", () => {
    const [first, second, ...others] = blocks as [Uint8Array, Uint8Array, ...Uint8Array[]];
    expect(damage(fileOf(head, second, ...others))).toContain("keys, but its header says");
    expect(damage(fileOf(head, first, first, second, ...others))).toContain(
      "keys are out of order",
    );
    expect(damage(fileOf(head, second, first, ...others))).toContain("keys are out of order");
    const answers = others.at(-1) as Uint8Array;
    expect(damage(fileOf(head, ...blocks, answers))).toContain("duplicate cached result");
    expect(damage(fileOf(head, answers, first))).toContain("a record is out of order");
    expect(damage(fileOf(head, ...blocks.slice(0, -1)))).toContain(
      "cached results, but its header says",
    );
  });

  test("is rejected if its header is missing, duplicated or not first", () => {
    expect(damage(fileOf(...blocks))).toContain("a record is out of order");
    expect(damage(fileOf(head, head, ...blocks))).toContain("a record is out of order");
    expect(damage(fileOf())).toContain("a record is out of order");
    const unknown = head.slice();
    unknown[RECORD_HEADER_BYTES] = 9;
    unknown.set(encodeRecordPayload(unknown.slice(RECORD_HEADER_BYTES)));
    expect(damage(fileOf(unknown, ...blocks))).toContain("a record is out of order");
  });

  test("is rejected if its last record does not match the others", () => {
    const before = Buffer.concat([preamble, head, ...blocks]);
    const whole = { records: blocks.length + 1, checksum: crc32(before) };
    const endingWith = (end: typeof whole) => Buffer.concat([before, encodeEnd(end)]);
    load(endingWith(whole));
    expect(damage(endingWith({ ...whole, records: 2 }))).toContain("records, not 2");
    expect(damage(endingWith({ ...whole, checksum: 1 }))).toContain("file checksum mismatch");
  });

  test("is rejected if its state does not match its header", () => {
    const other = new KvProjection();
    const log = new AppliedLog(other);
    log.set("a", "1");
    const { head: found } = load(snapshotOf(other).bytes);
    log.lastIndex = logIndex(0);
    const same = new KvProjection();
    new AppliedLog(same).set("a", "2");
    const [, , block] = snapshotOf(same).chunks as [Uint8Array, Uint8Array, Uint8Array];
    expect(damage(fileOf(encodeHead(found), block))).toContain("hash");
  });

  test("is rejected if a block declares a wrong or excessive size", () => {
    const bomb = encodeBlock(ITEMS, new Uint8Array(BLOCK_BYTES_MAX));
    expect(bomb.length).toBeLessThan(10_000);
    const lying = bomb.slice();
    const view = new DataView(lying.buffer, lying.byteOffset);
    view.setUint32(RECORD_HEADER_BYTES + 1, 100);
    lying.set(encodeRecordPayload(lying.slice(RECORD_HEADER_BYTES)));
    expect(damage(fileOf(head, lying))).toContain("cannot be decompressed");
    view.setUint32(RECORD_HEADER_BYTES + 1, BLOCK_BYTES_MAX + 1);
    lying.set(encodeRecordPayload(lying.slice(RECORD_HEADER_BYTES)));
    expect(damage(fileOf(head, lying))).toContain("a block is too long");
    const saying = (...bytes: number[]) =>
      damage(fileOf(head, encodeBlock(ITEMS, new Uint8Array(bytes))));
    expect(saying(0)).toContain("unexpected end of input");
    expect(saying(7)).toContain("unknown value kind 7");
  });
});

describe("an intact but unexpected snapshot", () => {
  const { info } = sample;
  test("from another cluster is rejected", () => {
    expect(damage(sample.bytes, { clusterId: clusterId("other") })).toContain(
      "it belongs to cluster c, not to other",
    );
  });
  test("with a different index or checksum is rejected", () => {
    load(sample.bytes, info);
    expect(damage(sample.bytes, { ...info, lastIndex: logIndex(59) })).toContain(
      "ends with entry 60",
    );
    expect(damage(sample.bytes, { ...info, lastTerm: term(2) })).toContain("of term 1");
    expect(damage(sample.bytes, { ...info, checksum: 1 })).toContain("announced");
  });
  test.each([2, 3, 4])(
    "in the unreleased format %d is rejected but not reported as corrupt",
    (version) => {
      const preamble = encodePreamble({ ...SNAPSHOT_FORMAT, version });
      const bytes = Buffer.concat([preamble, sample.bytes.subarray(PREAMBLE_BYTES)]);
      expect(() => load(bytes)).toThrow(StartupError);
    },
  );
  test("from a later version is rejected but not reported as corrupt", () => {
    const later = encodePreamble({ ...SNAPSHOT_FORMAT, version: SNAPSHOT_FORMAT.version + 1 });
    const bytes = Buffer.concat([later, sample.bytes.subarray(PREAMBLE_BYTES)]);
    expect(() => load(bytes)).toThrow(StartupError);
  });
});
