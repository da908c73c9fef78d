/** Recovers segments that are assembled record by record, including some that no node writes. */
import { describe, expect, test } from "bun:test";
import { ByteWriter } from "../../../src/codec/byte-writer";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { replaceFile } from "../../../src/store/directory/data-files";
import { recoverLog } from "../../../src/store/log/log-recovery";
import { encodeBatch, encodeSegmentHead } from "../../../src/store/log/segment-format";
import { FakeClock } from "../../support/fake-clock";
import { makeEntries } from "../store-rig";
import { refusal } from "./damaged-log";

const NO_MARK = { batch: 0, index: 0 };
const PADDING = new Uint8Array(64);

const head = (previousBatch = 0, previousIndex = 0) =>
  encodeSegmentHead({ previousBatch, previousIndex, isReset: false }).slice();
const header = (number: number, firstIndex: number, count: number, more = {}) =>
  encodeBatch({ number, firstIndex, count, durableBatch: 0, commitIndex: 0, ...more }).slice();
const entry = (index: number) => makeEntries(index, 1, 4)[0].record;
const lengthOf = (records: readonly Uint8Array[]) => Buffer.concat(records).length;

/** An intact record that is neither a header nor an entry. */
function foreignRecord(bytes: number): Uint8Array {
  const writer = new ByteWriter();
  const start = writer.beginRecord();
  return writer.append(new Uint8Array(bytes).fill(0xee)).endRecord(start).take();
}

function directoryOf(...segments: (readonly Uint8Array[])[]) {
  const disk = new SimulatedDisk();
  const fileSystem = disk.mount(new FakeClock());
  segments.forEach((records, at) => {
    replaceFile(fileSystem, `log-0000000${at + 1}-${"0".repeat(16)}.balsa`, records);
  });
  const recover = (mark = NO_MARK, snapshot = null) => recoverLog(fileSystem, mark, snapshot);
  return { disk, recover };
}

describe("an intact record in the wrong position stops recovery at its offset", () => {
  const complete = [head(), header(1, 1, 2), entry(1), entry(2)];
  test.each([
    ["an entry without a batch", [head()], entry(1)],
    ["a surplus entry", complete, entry(3)],
    ["a repeated entry", complete.slice(0, 3), entry(1)],
    ["a skipped entry", complete.slice(0, 2), entry(2)],
    ["a foreign record", complete.slice(0, 3), foreignRecord(3)],
    ["a foreign record as long as a header", complete, foreignRecord(40)],
    ["a header within a batch", complete.slice(0, 3), header(2, 2, 1)],
    ["a header after a header", complete.slice(0, 2), header(1, 1, 1)],
    ["a repeated batch number", complete, header(1, 3, 1)],
    ["a skipped batch number", complete, header(3, 3, 1)],
    ["a batch that calls itself durable", complete, header(2, 3, 1, { durableBatch: 2 })],
    ["a batch at index 0", complete, header(2, 0, 1)],
    ["a batch after a gap", complete, header(2, 4, 1)],
  ])("%s", (_, before, record) => {
    const { recover } = directoryOf([...before, record, PADDING]);
    expect(refusal(recover)).toMatchObject({
      code: "log_corrupted",
      message: expect.stringContaining(`damaged at byte ${lengthOf(before)} (`),
    });
  });
});

test("a segment must follow the last batch and entry of a complete predecessor", () => {
  for (const count of [2, 3]) {
    for (const batch of [0, 1, 2]) {
      for (const index of [1, 2, 3]) {
        const first = [head(), header(1, 1, count), entry(1), entry(2), PADDING];
        const { recover } = directoryOf(first, [head(batch, index), PADDING]);
        if (count === 2 && batch === 1 && index === 2) expect(recover().log.lastIndex).toBe(2);
        else expect(refusal(recover).message).toMatch(/log-00000002.* at byte 0 /);
      }
    }
  }
});

test("a batch may replace any suffix, even from before the first retained segment", () => {
  for (let first = 1; first <= 6; first++) {
    const old = [head(7, 3), header(8, 4, 2), entry(4), entry(5)];
    const indexes = Array.from({ length: 7 - first }, (_, at) => first + at);
    const added = [header(9, first, indexes.length), ...indexes.map(entry), PADDING];
    const { log } = directoryOf([...old, ...added]).recover(NO_MARK, { lastIndex: 3, lastTerm: 1 });
    const baseIndex = first === 1 ? 0 : Math.min(first, 3);
    expect(log.ends).toEqual({ baseIndex, lastIndex: 6, lastBatch: 9, commitIndex: 3 });
    expect(log.entries.map(({ index }) => index)).toEqual([1, 2, 3, 4, 5, 6].slice(baseIndex));
  }
});

describe("a log of two batches", () => {
  const second = header(2, 3, 2, { durableBatch: 1, commitIndex: 4 });
  const records = [head(), header(1, 1, 2), entry(1), entry(2), second, entry(3), entry(4)];
  const ends = records.map((_, at) => lengthOf(records.slice(0, at + 1)));
  const entriesBefore = (offset: number) => [2, 3, 5, 6].filter((at) => ends[at] <= offset).length;
  const commitIndexBefore = (offset: number) => (offset < ends[4] ? 0 : entriesBefore(offset));
  const MARK = { batch: 2, index: 4 };

  test("keeps the entries before a truncation at any byte, and reports the others as lost", () => {
    for (let size = 0; size <= ends[6]; size++) {
      const { recover } = directoryOf([Buffer.concat(records).subarray(0, size)]);
      const lastIndex = entriesBefore(size);
      const lostUpTo = lastIndex < 4 ? 4 : null;
      const commitIndex = commitIndexBefore(size);
      expect(recover(MARK)).toMatchObject({ log: { lastIndex, commitIndex }, lostUpTo });
      expect(recover(MARK)).toMatchObject({ log: { lastIndex }, lostUpTo, trimmed: null });
    }
  });

  test("trims a flipped bit in any byte above the durable mark, and refuses one below", () => {
    for (let offset = ends[0]; offset < ends[6]; offset++) {
      const { disk, recover } = directoryOf([...records, new Uint8Array(512)]);
      disk.flipBit(disk.list()[0], offset, offset % 8);
      if (offset < ends[3]) {
        expect(refusal(recover).code).toBe("log_corrupted");
        continue;
      }
      const log = { lastIndex: entriesBefore(offset), commitIndex: commitIndexBefore(offset) };
      expect(recover()).toMatchObject({ log, trimmed: expect.stringContaining("trimmed") });
      const file = disk.durableCopy().file(disk.list()[0]);
      const end = offset < ends[5] ? ends[3] : ends[5];
      expect(file.read(end, file.size - end)).toEqual(new Uint8Array(file.size - end));
      expect(recover()).toMatchObject({ log: { lastIndex: log.lastIndex }, trimmed: null });
    }
  });

  test.each([
    [{ batch: 1, index: 9 }, 0, null],
    [{ batch: 2, index: 4 }, 0, null],
    [{ batch: 2, index: 5 }, 0, 5],
    [{ batch: 3, index: 3 }, 0, 5],
    [{ batch: 3, index: 4 }, 3, 5],
    [{ batch: 3, index: 4 }, 4, null],
    [{ batch: 3, index: 9 }, 8, 9],
    [{ batch: 3, index: 9 }, 9, null],
  ])("with the mark %j and a snapshot at %d has lost up to %p", (mark, lastIndex, lostUpTo) => {
    const { recover } = directoryOf([...records, PADDING]);
    const snapshot = lastIndex === 0 ? null : { lastIndex, lastTerm: 1 };
    expect(recover(mark, snapshot).lostUpTo).toBe(lostUpTo);
    expect(recover(mark, snapshot).lostUpTo).toBe(lostUpTo);
  });
});
