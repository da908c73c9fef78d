/**
 * Snapshots whose checksums are valid, but whose contents no node would write. Each must be
 * rejected for its own reason, because the later checks would hide a missing one.
 */
import { expect, test } from "bun:test";
import { crc32 } from "../../../src/base/crc32";
import { RECORD_HEADER_BYTES } from "../../../src/codec/byte-writer";
import { LEVEL_MAX } from "../../../src/model/levels";
import { setTxn } from "../../../src/model/single-key";
import { encodeItem } from "../../../src/store/kv/item-bytes";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { KEY_EVENT, VERSION_EVENT } from "../../../src/store/kv/state-view";
import { SnapshotDamagedError } from "../../../src/store/ports";
import * as format from "../../../src/store/snapshots/snapshot-format";
import { SnapshotLoader } from "../../../src/store/snapshots/snapshot-loader";
import { AppliedLog, text } from "../kv/applied-log";
import { snapshotOf, sourceOf } from "./snapshot-rig";

const { ALARMS, CACHED_RESULTS, HEAD, HISTORY, ITEMS, LEASES, SESSIONS } = format;

/** A state with one record of every kind. */
function sampleState(): KvProjection {
  const state = new KvProjection();
  const log = new AppliedLog(state);
  const run = (op: string, fields: object) => log.command({ op, idempotencyKey: null, ...fields });
  run("raiseLevel", { level: LEVEL_MAX });
  run("grant", { lease: 7, ttlMs: 5000 });
  run("txn", setTxn("a", text("leased"), undefined, 7));
  log.set("b", "value", { idempotencyKey: "retry" });
  run("openSession", { nonce: "1" });
  run("alarm", { alarm: { kind: "corrupt", member: 1 }, isActive: true });
  return state;
}

const state = sampleState();
const [preamble, ...chunks] = snapshotOf(state, {}, 10_000).chunks;
const RECORDS = new Map(chunks.slice(0, -1).map((record) => [record[RECORD_HEADER_BYTES], record]));
const ORDER = [HEAD, ITEMS, CACHED_RESULTS, HISTORY, LEASES, SESSIONS, ALARMS];
const head = format.decodeHead(RECORDS.get(HEAD).subarray(RECORD_HEADER_BYTES));

function fileOf(records: readonly (number | Uint8Array)[], end = {}): Uint8Array {
  const before = Buffer.concat([preamble, ...records.map((one) => RECORDS.get(one) ?? one)]);
  const last = { records: records.length, checksum: crc32(before), ...end };
  return Buffer.concat([before, format.encodeEnd(last)]);
}
const replacing = (kind: number, ...others: (number | Uint8Array)[]) =>
  fileOf(ORDER.flatMap((one) => (one === kind ? others : one)));
const withHead = (fields: object) => replacing(HEAD, format.encodeHead({ ...head, ...fields }));
const block = (kind: number, ...bytes: number[]) =>
  format.encodeBlock(kind, Uint8Array.from(bytes));

function tombstone(): Uint8Array {
  const marks = { createRevision: 1, modRevision: 1, version: 0, lease: 0 };
  const { bytes, end, start } = encodeItem({ key: "a", value: null, ...marks });
  return block(ITEMS, ...bytes.subarray(start, end));
}

/** A history that deletes `key`, and then has an event for its current version. */
function eventAfterDeletion(key: string): Uint8Array {
  const marks = { createRevision: 9, modRevision: 9, version: 0, lease: 0 };
  const { bytes, end, start } = encodeItem({ key, value: null, ...marks });
  const deletion = [VERSION_EVENT, ...bytes.subarray(start, end)];
  return block(HISTORY, ...deletion, KEY_EVENT, key.length, ...Buffer.from(key));
}

const loaderOf = (bytes: Uint8Array, expected = {}) =>
  new SnapshotLoader({ file: sourceOf(bytes), expected, makeProjection: () => new KvProjection() });

function finish(loader: SnapshotLoader) {
  for (let loaded = loader.step(); ; loaded = loader.step()) if (loaded !== null) return loaded;
}

const intact = fileOf(ORDER);
const firstRecordAt = preamble.length;
const flipped = (at: number) => intact.map((byte, offset) => (offset === at ? byte ^ 1 : byte));

test("the sample has every kind of record, and loads", () => {
  expect([...RECORDS.keys()]).toEqual(ORDER);
  const loader = loaderOf(intact);
  expect(finish(loader).state.stateHash).toBe(state.stateHash);
  expect(loader.loadedBytes).toBe(state.memoryUsage.dataBytes + state.memoryUsage.historyBytes);
});

test("after its state is discarded, a loader checks only the checksums", () => {
  const loader = loaderOf(replacing(LEASES, LEASES, LEASES));
  loader.step();
  loader.step();
  loader.discardState();
  expect([finish(loader).state.size, loader.loadedBytes]).toEqual([0, 0]);
});

test.each([
  ["invalid snapshot preamble", flipped(0)],
  ["the file ends before its last record", intact.subarray(0, firstRecordAt + 7)],
  ["the file ends within a record", intact.subarray(0, firstRecordAt + RECORD_HEADER_BYTES)],
  ["the file ends within a record", intact.subarray(0, -1)],
  ["record checksum mismatch", flipped(firstRecordAt + RECORD_HEADER_BYTES + 2)],
  ["unexpected bytes after the last record", Buffer.concat([intact, new Uint8Array(1)])],
  ["it holds 7 records, not 8", fileOf(ORDER, { records: 8 })],
  ["file checksum mismatch", fileOf(ORDER, { checksum: 1 })],
  ["a record is out of order", fileOf([])],
  ["a record is out of order", replacing(ALARMS, block(99))],
  ...ORDER.map((kind) => ["a record is out of order", fileOf([kind, ...ORDER])]),
  ...ORDER.slice(1, 4).map((kind) => ["a record is out of order", fileOf([...ORDER, kind])]),
  ["keys are out of order", replacing(ITEMS, ITEMS, ITEMS)],
  ["a tombstone is listed as a current key", replacing(ITEMS, tombstone())],
  ["duplicate cached result", replacing(CACHED_RESULTS, CACHED_RESULTS, CACHED_RESULTS)],
  ["unknown kind 3 of change", replacing(HISTORY, block(HISTORY, 3))],
  ["a change refers to a missing key", replacing(HISTORY, block(HISTORY, KEY_EVENT, 1, 0x7a))],
  ["a change refers to a missing key", replacing(HISTORY, eventAfterDeletion("z"))],
  ["a current key is deleted", replacing(HISTORY, eventAfterDeletion("a"))],
  ["duplicate lease", replacing(LEASES, LEASES, LEASES)],
  ["a key refers to a missing lease", replacing(LEASES)],
  ["duplicate session", replacing(SESSIONS, SESSIONS, SESSIONS)],
  ["unknown kind of alarm", replacing(ALARMS, block(ALARMS, 9, 1))],
  ["it holds 2 keys, but its header says 3", withHead({ keyCount: 3 })],
  ["it holds 1 cached results, but its header says 0", withHead({ cachedResultCount: 0 })],
  ...[HISTORY, SESSIONS, ALARMS].map((kind) => ["state hash mismatch", replacing(kind)]),
])("damaged snapshot %# is rejected: %s", (reason, bytes) => {
  const load = () => finish(loaderOf(bytes));
  expect(load).toThrow(SnapshotDamagedError);
  expect(load).toThrow(`(${reason})`);
});

test("a compressed block is freed without waiting for the garbage collector", () => {
  const packed = Uint8Array.of(7, 8, 9);
  const record = format.encodeBlock(ITEMS, new Uint8Array(4), () => packed);
  expect([...record.subarray(-3)]).toEqual([7, 8, 9]);
  expect(packed).toHaveLength(0);
});

test("the last record is read only if it is complete, intact and of the right kind", () => {
  const end = format.encodeEnd({ records: 1, checksum: 2 });
  expect(format.readEnd(end)).toEqual({ records: 1, checksum: 2 });
  const other = format.encodeBlock(ITEMS, new Uint8Array(4), (bytes) => bytes);
  expect(other).toHaveLength(end.length);
  for (const tail of [other, end.subarray(0, -1), Buffer.concat([end, end]), end.with(10, 9)]) {
    expect(format.readEnd(tail)).toBeNull();
  }
});
