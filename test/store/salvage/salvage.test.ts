import { expect, spyOn, test } from "bun:test";
import { ByteReader } from "../../../src/codec/byte-reader";
import { encodeCommand } from "../../../src/codec/commands";
import { encodeEntry } from "../../../src/codec/entries";
import { finalId, provisionalId } from "../../../src/model/cluster-id";
import { encodePreamble } from "../../../src/store/directory/data-files";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import {
  BATCH_HEADER_BYTES,
  encodeBatch,
  FIRST_BATCH_OFFSET,
} from "../../../src/store/log/segment-format";
import { scanBatches } from "../../../src/store/salvage/segment-scan";
import { snapshotName } from "../../../src/store/snapshots/snapshot-file";
import { setCommand, text } from "../kv/applied-log";
import { entryAt, foldOf, SnapshotRig, snapshotOf } from "../snapshots/snapshot-rig";
import { CopiedFiles, salvageNow } from "./copied-files";

const LOG = "log-00000001-0000000000000001.balsa";

/** `value` can also be a whole command. */
function entry(index, term, value = text(`<${index}/${term}>`)) {
  const command = encodeCommand(value.op ? value : setCommand(`key ${index}`, value));
  return encodeEntry({ kind: "command", command }, { index, term, timeMs: index });
}

/** Each entry is a batch. `5/2` is entry 5 of term 2, and a `!` records that it is committed. */
function directory(script, { values = {}, ...options } = {}) {
  const rig = new SnapshotRig({ limits: { reserveBytes: 0, preallocateBytes: 512 }, ...options });
  const { store } = rig.open();
  store.persistHardState({ term: 9, votedFor: null }, () => {});
  for (const word of script.split(" ")) {
    rig.clock.run();
    const [index, term] = word.match(/\d+/g).map(Number);
    const commitIndex = word.endsWith("!") ? index : 0;
    store.append([entry(index, term, values[index])], { generation: 0, commitIndex });
  }
  rig.close();
  return CopiedFiles.of(rig.disk);
}

/** Damages the value of an entry, or destroys its whole batch. */
function damage(files, index, term, { isDestroyed = false } = {}) {
  const bytes = files.files.get(LOG);
  const { record } = entry(index, term);
  const start = Buffer.from(bytes).indexOf(record);
  const end = start + record.length;
  if (isDestroyed) bytes.fill(0, start - BATCH_HEADER_BYTES, end);
  else bytes[end - 1] ^= 1;
  return files;
}

const destroy = (files, index, term) => damage(files, index, term, { isDestroyed: true });

function endOf(...directories) {
  const { appliedIndex, appliedTerm } = salvageNow(directories).state;
  return `${appliedIndex}/${appliedTerm}`;
}

test("directories fill each other's gaps, and a replaced tail is not counted as lost", () => {
  const script = "1/1 2/1 3/2 4/2 5/2";
  const stale = directory("1/1 2/1 3/1 4/1 5/1 6/1 7/1");
  const first = damage(directory(script), 3, 2);
  const result = salvageNow([stale, first, damage(directory(script), 4, 2)]);
  expect([result.state.appliedIndex, result.state.appliedTerm]).toEqual([5, 2]);
  expect(result).toMatchObject({ lostEntries: 0, warnings: [], damage: { length: 2 } });
  expect(salvageNow([first]).lostEntries).toBe(3);
});

test("a stale entry does not fill the gap before a later term", () => {
  const damaged = damage(directory("1/1 2/2 3/2!"), 2, 2);
  expect(endOf(directory("1/1 2/1 3/1 4/1"), damaged)).toBe("2/1");
});

test("entries after a destroyed batch do not follow those that it has replaced", () => {
  expect(endOf(destroy(directory("1/1 2/1 2/2 3/2!"), 2, 2))).toBe("2/1");
});

test("a committed entry wins against a higher term (Raft, figure 8)", () => {
  expect(endOf(directory("1/1 2/3"), directory("1/1 2/2!"))).toBe("2/2");
});

test("commit indexes connect two terms that no log has side by side", () => {
  const script = "1/1 2/1 3/2 4/2!";
  expect(endOf(damage(directory(script), 2, 1), damage(directory(script), 3, 2))).toBe("4/2");
});

test("only a result that depends on a search has a warning", () => {
  const script = "1/1 2/1 3/1 4/1";
  const destroyed = destroy(directory(script), 2, 1);
  const { state, warnings } = salvageNow([destroyed, directory("1/1 2/1")]);
  expect([state.appliedIndex, warnings]).toEqual([4, [expect.stringContaining("search")]]);
  expect(salvageNow([destroyed, directory(script)]).warnings).toEqual([]);
});

test("a log inside a value is not taken for the log", () => {
  const forged = text("forged");
  const inner = directory("1/1 2/1 3/1 4/1 5/1", { values: { 2: forged, 3: forged } }).files.get(
    LOG,
  );
  const dataEnd = inner.findLastIndex((byte) => byte !== 0) + 1;
  for (const bytes of [inner, inner.subarray(0, dataEnd)]) {
    const files = directory("1/1 2/1 3/1", { values: { 2: { kind: "bytes", bytes } } });
    const log = files.files.get(LOG);
    const start = Buffer.from(log).indexOf("BALSALOG", 1);
    log.fill(0, start - 70, start + 120);
    expect(endOf(files)).toBe("1/1");
  }
});

test.each([
  ["different histories at entry 2", "1/1 2/2!", {}],
  ["different histories at entry 1", "1/1", { values: { 1: text("other") } }],
  ["different clusters", "1/1", { clusterId: "d" }],
])("refuses %s", (message, script, options) => {
  expect(() => endOf(directory("1/1 2/1 3/1!"), directory(script, options))).toThrow(message);
});

test("refuses an unknown format instead of treating it as damage", () => {
  const files = directory("1/1");
  files.files.get(LOG).set(encodePreamble({ magic: "BALSALOG", version: 99 }));
  expect(() => endOf(files)).toThrow("has format 99");
});

test("uses a directory whose state is marked as wrong only on its own", () => {
  const marked = directory("1/1 2/1");
  marked.files.set("distrusted.balsa", new Uint8Array());
  expect([endOf(marked), endOf(marked, directory("1/1"))]).toEqual(["2/1", "1/1"]);
});

test("needs neither the identity nor the hard state", () => {
  const files = directory("1/1 2/1");
  files.files.delete("identity.balsa");
  files.badSectors.set("hard-state.balsa", [0]);
  const result = salvageNow([files, directory("1/1")]);
  expect(result.state.appliedIndex).toBe(2);
  expect(result.warnings).toEqual([expect.stringContaining("no intact file names the cluster")]);
  expect(result.damage).toEqual([
    { file: "/data/identity.balsa", problem: "the file is missing" },
    { file: "/data/hard-state.balsa", problem: "unreadable at byte 0 (EIO)" },
  ]);
});

test("names the file of any flipped byte, and loses nothing that a snapshot covers", () => {
  const rig = new SnapshotRig();
  rig.open();
  for (const count of [1, 3, 1, 2]) rig.append(count);
  rig.takeSnapshot();
  rig.append(2);
  rig.close();
  const intact = CopiedFiles.of(rig.disk);
  const { stateHash } = foldOf(9);
  const dataEnd = intact.files.get(LOG).findLastIndex((byte) => byte !== 0);
  for (let offset = 0; offset <= dataEnd; offset++) {
    const files = intact.clone();
    files.files.get(LOG)[offset] ^= 4;
    const result = salvageNow([files]);
    expect(result.damage.map(({ file }) => file)).toEqual([files.describe(LOG)]);
    expect(result.state.stateHash).toBe(stateHash);
  }
});

test("a search checksums each byte only a few times, even among imitated records", () => {
  const size = 256 * 1024;
  const long = entry(1, 1, text("x".repeat(size / 2))).record.subarray(0, 50);
  const header = encodeBatch({
    number: 5,
    count: 1,
    firstIndex: 1,
    durableBatch: 0,
    commitIndex: 0,
  }).slice();
  for (const pattern of [long, Buffer.concat([header, long])]) {
    const bytes = Buffer.alloc(size, pattern);
    using check = spyOn(ByteReader.prototype, "checkRecord");
    scanBatches(bytes, { previousBatch: 0, lastSyncedBatch: null });
    const lengths = check.mock.calls.map(([offset]) => Math.min(size, bytes.readUInt32BE(offset)));
    expect(lengths.reduce((sum, length) => sum + length)).toBeLessThan(4 * size);
  }
});

/** Adds a snapshot of entry 1. */
function withSnapshot(files, { padding = 0, value = undefined } = {}) {
  const state = new KvProjection();
  state.apply(entry(1, 1, value));
  const { bytes, info } = snapshotOf(state);
  files.files.set(snapshotName(info), new Uint8Array([...bytes, ...new Uint8Array(padding)]));
  return files;
}

test("a snapshot without its log is compared with other snapshots, or causes a warning", () => {
  const forked = withSnapshot(directory("1/1"), { value: text("other") });
  forked.files.delete(LOG);
  expect(() => endOf(forked, withSnapshot(directory("1/1 2/1")))).toThrow("different histories");
  expect(salvageNow([forked, directory("1/1 2/1")]).warnings).toEqual([
    expect.stringContaining("no log to compare"),
  ]);
});

test.each([1, 4095, 4096, 65_535, 1_000_000])("uses a snapshot padded with %i zeros", (padding) => {
  expect(endOf(withSnapshot(damage(directory("1/1 2/1"), 1, 1), { padding }))).toBe("2/1");
});

test("garbage after the last synced batch does not void a search", () => {
  const files = withSnapshot(destroy(directory("1/1 2/1 3/1"), 1, 1));
  files.files.get(LOG).fill(0xab, -20);
  expect(endOf(files)).toBe("3/1");
});

test.each([1, 7, 140])("keeps the entries between two bad sectors, in batches of %i", (size) => {
  const rig = new SnapshotRig({ limits: { reserveBytes: 0, preallocateBytes: 512 } });
  rig.open();
  for (let count = 0; count < 140; count += size) rig.append(size);
  rig.close();
  const intact = CopiedFiles.of(rig.disk);
  const { bytes, info } = snapshotOf(foldOf(30));
  intact.files.set(snapshotName(info), bytes);
  const ends = Array.from({ length: 140 }, (_, at) => entryAt(at + 1).record).map(
    (record) => intact.readable(LOG).indexOf(record) + record.length,
  );
  for (let start = 4096; start < ends.at(-1); start += 512) {
    for (const filler of [0, 0xab]) {
      const files = intact.clone();
      for (const offset of [512, start]) files.files.get(LOG).fill(filler, offset, offset + 512);
      const { state, warnings } = salvageNow([files]);
      expect(state.appliedIndex).toBeGreaterThanOrEqual(ends.filter((end) => end <= start).length);
      expect(state.stateHash).toBe(foldOf(state.appliedIndex).stateHash);
      expect(warnings).toEqual([expect.stringContaining("search")]);
    }
  }
});

/** Stores a log as the value of entry 2 of 3, and destroys the start of that entry. */
function hideInValue(inner) {
  const bytes = inner.files.get(LOG);
  const files = directory("1/1 2/1 3/1", { values: { 2: { kind: "bytes", bytes } } });
  const start = files.readable(LOG).indexOf("BALSALOG", 1);
  files.files.get(LOG).fill(0, start - 100, start + 120);
  return files;
}

test("a log inside a value that fits the gap is rejected unless it ends in damage", () => {
  expect(endOf(hideInValue(directory("1/1 2/1", { values: { 2: text("forged") } })))).toBe("1/1");
});

test("a log inside a value that ends in damage is rejected, because it overlaps the log", () => {
  const inner = directory("1/1 2/1 3/1 4/1 5/1", { values: { 2: text("forged") } });
  expect(endOf(hideInValue(damage(inner, 5, 1)))).toBe("1/1");
});

test("reports damage that only a later batch proves to be durable", () => {
  const [early, last] = [2, 3].map((index) => {
    const files = damage(directory("1/1 2/1 3/1"), index, 1);
    files.files.set("hard-state.balsa", directory("1/1").files.get("hard-state.balsa"));
    return salvageNow([files]);
  });
  expect(early).toMatchObject({ damage: { length: 1 }, lostEntries: 2 });
  expect(last).toMatchObject({ damage: [], lostEntries: 0 });
});

test("reports a directory that is marked as rolled back, and uses its entries", () => {
  const files = directory("1/1 2/1");
  files.files.set("rolled-back.balsa", new Uint8Array());
  expect(salvageNow([files]).damage).toMatchObject([{ file: "/data/rolled-back.balsa" }]);
  expect(endOf(files, directory("1/1"))).toBe("2/1");
});

test("refuses a snapshot of another cluster whose identity is lost", () => {
  const other = withSnapshot(directory("1/1"));
  other.files.delete("identity.balsa");
  expect(() => endOf(directory("1/1", { clusterId: "d" }), other)).toThrow("different clusters");
});

test("refuses two restores of one backup, whose identities are equal", () => {
  const clusterId = provisionalId("c".repeat(32));
  const restores = ["1", "2"].map((digit) => {
    const finish = {
      op: "finishRestore",
      revision: 1,
      clusterId: finalId(clusterId, digit.repeat(16)),
    };
    return directory("1/1!", { clusterId, values: { 1: finish } });
  });
  expect(() => endOf(...restores)).toThrow("different clusters");
});

test("entries after a missing segment do not follow those that it has replaced", () => {
  const limits = { reserveBytes: 0, preallocateBytes: 64, segmentBytesMax: 64 };
  const files = directory("1/1 2/1 2/2 3/2", { limits });
  files.files.delete(files.named("log-")[2]);
  expect(endOf(files)).toBe("2/1");
});

const eraseBatches = (files, name) => files.files.get(name).fill(0, FIRST_BATCH_OFFSET);

test.each([
  ["no snapshot or log file has entry 2", (files, names) => files.files.delete(names[1])],
  ["the end of the log is missing", (files, names) => files.files.delete(names[2])],
  ["the next segment does not continue", (files, names) => eraseBatches(files, names[1])],
])("reports a loss that leaves no bad record: %s", (problem, lose) => {
  const limits = { reserveBytes: 0, preallocateBytes: 64, segmentBytesMax: 64 };
  const files = directory("1/1 2/1 3/1", { limits });
  lose(files, files.named("log-"));
  expect(salvageNow([files]).damage).toMatchObject([{ problem: expect.stringContaining(problem) }]);
});

test("ignores a search that contradicts the node's own entries", () => {
  const files = destroy(directory("1/1 2/1! 3/1"), 3, 1);
  files.files.get(LOG).set(entry(2, 1, text("forged")).record, 440);
  expect(endOf(files)).toBe("2/1");
});

test("points to files that were set aside, but only if entries are lost", () => {
  const files = directory("1/1 2/1");
  files.files.set(`original-${LOG}`, files.files.get(LOG).slice());
  expect(salvageNow([files]).warnings).toEqual([]);
  const { warnings } = salvageNow([damage(files, 2, 1)]);
  expect(warnings).toEqual([expect.stringContaining("/data/original-*")]);
});
