/** A start skips damage that the snapshot covers, but only to a proven record boundary. */
import { expect, test } from "bun:test";
import { COMMAND_OVERHEAD_BYTES, encodeEntry } from "../../../src/codec/entries";
import { type EntryDraft, logIndex, term } from "../../../src/model/types";
import { recoverLog } from "../../../src/store/log/log-recovery";
import {
  BATCH_HEADER_BYTES,
  encodeBatch,
  FIRST_BATCH_OFFSET,
} from "../../../src/store/log/segment-format";
import { founders } from "../store-rig";
import { CutLogRig } from "./cut-log-rig";

const command = (bytes: Uint8Array = new Uint8Array(9).fill(7)): EntryDraft => ({
  kind: "command",
  command: bytes,
});
const entryAt = (index: number, draft: EntryDraft, inTerm = 1) =>
  encodeEntry(draft, { index: logIndex(index), term: term(inTerm), timeMs: 1 });
const snapshotAt = (index: number, inTerm = 1) => ({
  lastIndex: logIndex(index),
  lastTerm: term(inTerm),
});

/** Writes one segment, and returns the offset of each entry and a way to damage a copy. */
function logOf(...batches: readonly (readonly EntryDraft[])[]) {
  const rig = new CutLogRig({ segmentBytesMax: 100_000 });
  rig.open();
  for (const drafts of batches) rig.appendDrafts(drafts);
  rig.close();
  const intact = rig.disk;
  const { positions } = rig.recover(null).log;
  return {
    offsetOf: (index: number) => positions.get(logIndex(index)).offset,
    damaged(...changes: readonly (readonly [offset: number, mask: number])[]) {
      rig.disk = intact.durableCopy();
      for (const [offset, mask] of changes)
        for (let bit = 0; bit < 8; bit++)
          if (mask & (1 << bit)) rig.disk.flipBit(rig.segmentNames[0] ?? "", offset, bit);
      return rig;
    },
  };
}

const garble = (start: number, length: number) =>
  Array.from({ length }, (_, at) => [start + at, 0x5a] as const);

test("any wrong byte in a covered header or entry is skipped, at every start", () => {
  const others = [{ kind: "noop" }, { kind: "configuration", configuration: founders }] as const;
  const { damaged, offsetOf } = logOf(others, [command()], [command()]);
  for (let offset = 0; offset < offsetOf(4) - BATCH_HEADER_BYTES; offset++) {
    const rig = damaged([offset, offset % 2 === 0 ? 0xff : 1 << (offset % 7)]);
    for (const _start of [1, 2]) {
      const { log, lostUpTo, skipped } = rig.recover(snapshotAt(3));
      expect([offset, log.entries.at(-1)?.index, lostUpTo]).toEqual([offset, 4, null]);
      expect(skipped).toContain("the snapshot of entry 3 covers it");
    }
  }
});

test("the snapshot may end within the damaged batch, but not before the damage", () => {
  const { damaged, offsetOf } = logOf([command(), command(), command(), command()]);
  const rig = damaged([offsetOf(1) + 3, 4], [offsetOf(3) + 45, 1]);
  expect(rig.recover(snapshotAt(3)).log.entries).toMatchObject([{ index: 4 }]);
  expect(() => rig.recover(snapshotAt(2))).toThrow(`damaged at byte ${offsetOf(3)}`);
});

test("the headers of consecutive batches can be damaged", () => {
  const { damaged, offsetOf } = logOf([command()], [command()], [command()]);
  for (let back = 1; back <= BATCH_HEADER_BYTES; back++) {
    const rig = damaged([offsetOf(1) - back, 1], [offsetOf(2) - back, 1]);
    expect(rig.recover(snapshotAt(2)).log.entries).toMatchObject([{ index: 3 }]);
  }
});

test("a value that imitates a batch is never replayed", () => {
  const header = { number: 2, firstIndex: logIndex(2), count: 1, durableBatch: 1 };
  const forged = encodeBatch({ ...header, commitIndex: logIndex(1) }, [
    entryAt(2, command(), 9),
  ]).slice();
  const { damaged, offsetOf } = logOf([command(forged)], [command(forged)], [command()]);
  // This length makes the record end where the imitation begins.
  const length = COMMAND_OVERHEAD_BYTES - 8;
  const shorten = (index: number) =>
    [offsetOf(index) + 3, (length + forged.length) ^ length] as const;
  const { entries } = damaged(shorten(1)).recover(snapshotAt(1)).log;
  expect(entries).toMatchObject([{ term: 1 }, { term: 1 }]);
  for (const changes of [[shorten(2)], [shorten(2), ...garble(offsetOf(2) + 4, 39)]]) {
    expect(() => damaged(...changes).recover(snapshotAt(1))).toThrow("damaged at byte");
  }
});

test("a garbled range is skipped only if no needed entry follows in its segment", () => {
  const { damaged } = logOf([command()], [command()], [command()], [command()]);
  const rig = damaged(...garble(FIRST_BATCH_OFFSET, 150));
  expect(() => rig.recover(snapshotAt(3))).toThrow("damaged at byte");
  for (const _start of [1, 2]) {
    expect(rig.recover(snapshotAt(4))).toMatchObject({ log: { lastIndex: 4 }, lostUpTo: null });
  }
});

test("a garbled range is not skipped if a batch after the durable mark follows", () => {
  const rig = new CutLogRig({ segmentBytesMax: 100_000 });
  rig.open();
  for (const _batch of [1, 2, 3, 4]) rig.appendDrafts([command()]);
  rig.close();
  for (let at = 0; at < 150; at++)
    rig.disk.flipBit(rig.segmentNames[0], FIRST_BATCH_OFFSET + at, 1);
  // The mark lags behind acknowledged writes, so only the header of batch 4 shows its entry.
  const mark = { batch: 3, index: logIndex(3) };
  const recover = () => recoverLog(rig.disk.mount(rig.clock), mark, snapshotAt(3));
  expect(recover).toThrow("damaged at byte");
});

test("a lost sector within one covered value is skipped", () => {
  const { damaged, offsetOf } = logOf([command(new Uint8Array(2000).fill(7)), command()]);
  const rig = damaged(...garble(offsetOf(1) + 512, 512));
  expect(rig.recover(snapshotAt(1)).log.entries).toMatchObject([{ index: 2 }]);
});

test("the header of a batch is needed if one of its entries is", () => {
  const { damaged, offsetOf } = logOf([command(), command()], [command()]);
  const rig = damaged([offsetOf(1) - 1, 1]);
  expect(() => rig.recover(snapshotAt(1))).toThrow("damaged at byte");
  expect(rig.recover(snapshotAt(2)).log.entries).toMatchObject([{ index: 3 }]);
});

test("a read of a damaged entry stops the store only if no snapshot covers it", () => {
  const rig = CutLogRig.threeSegments();
  rig.snapshots = [snapshotAt(1), snapshotAt(20)];
  for (const name of rig.segmentNames)
    rig.disk.flipBit(name, FIRST_BATCH_OFFSET + BATCH_HEADER_BYTES + 45);
  const read = (index: number) => () => rig.store.read(logIndex(index), logIndex(index), 1);
  expect(read(1)).toThrow(expect.objectContaining({ snapshotIndex: 1 }));
  expect(read(11)).toThrow(expect.objectContaining({ snapshotIndex: 20 }));
  expect(rig.fatal).toEqual([]);
  expect(read(21)).toThrow("is damaged");
  expect(rig.fatal).toMatchObject([{ code: "log_corrupted" }]);
});

test.each([0, 20, 200])("a covered segment that is cut to %d bytes is removed later", (size) => {
  const rig = CutLogRig.threeSegments();
  rig.compact(15);
  rig.close();
  const [first = ""] = rig.segmentNames;
  rig.disk.cut(first, size);
  expect(rig.open().skipped).not.toBeNull();
  rig.append(2);
  rig.compact(30);
  rig.close();
  expect(rig.segmentNames).not.toContain(first);
  expect(rig.open().skipped).toBeNull();
});

test("a skipped entry does not hide that the log conflicts with a received snapshot", () => {
  const { damaged, offsetOf } = logOf([command()], [command()]);
  expect(damaged([offsetOf(1) + 45, 1]).recover(snapshotAt(1, 2)).log.entries).toEqual([]);
});
