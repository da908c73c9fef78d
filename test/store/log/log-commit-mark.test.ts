/** The recovered commit index must never cover an uncommitted entry. */
import { describe, expect, test } from "bun:test";
import { type LogEntry, logIndex, nodeId, term } from "../../../src/model/types";
import { FIRST_BATCH_OFFSET } from "../../../src/store/log/segment-format";
import { makeEntries, StoreRig } from "../store-rig";
import { largeSegments, loseNothing, SEGMENT } from "./damaged-log";

const recordsOf = (entries: readonly LogEntry[]) => entries.map(({ record }) => record.slice());

/**
 * The offset of the second batch, after five entries. Its header is followed by 83-byte records.
 */
const SECOND = FIRST_BATCH_OFFSET + 48 + 5 * 83;
const FIRST_RECORD = SECOND + 48;
const SECOND_RECORD = FIRST_RECORD + 83;

/**
 * Five durable entries, of which two are committed; then a later leader's entries 3 and 4, both
 * committed, in place of the last three.
 */
function replaced({ isDurable }: { readonly isDurable: boolean }) {
  const rig = new StoreRig(largeSegments);
  rig.isDamaged = true;
  const { store } = rig.open({ onDurable: () => {} });
  const old = makeEntries(1, 5);
  store.append(old, { generation: 0, commitIndex: logIndex(2) });
  rig.clock.run();
  const later = makeEntries(3, 2);
  store.append(later, { generation: 1, commitIndex: logIndex(4) });
  if (isDurable) rig.clock.run();
  rig.disk.crash(loseNothing);
  return { rig, old, later };
}

describe("a truncating batch whose header alone survived", () => {
  const expectOld = ({ rig, old }: ReturnType<typeof replaced>) => {
    const opened = rig.open();
    expect(rig.records(opened)).toEqual(recordsOf(old));
    expect(opened.recovered.commitIndex).toBe(logIndex(2));
  };

  test("leaves the replaced entries in place and uncommitted after a torn write", () => {
    const torn = replaced({ isDurable: false });
    torn.rig.disk.flipBit(SEGMENT, FIRST_RECORD + 10);
    expectOld(torn);
  });

  test.each([FIRST_RECORD, FIRST_RECORD + 3, SECOND_RECORD - 1])(
    "leaves the replaced entries uncommitted if the file ends at byte %d",
    (size) => {
      const cut = replaced({ isDurable: true });
      cut.rig.disk.cut(SEGMENT, size);
      expectOld(cut);
    },
  );

  test("is trimmed together with its header", () => {
    const torn = replaced({ isDurable: false });
    torn.rig.disk.flipBit(SEGMENT, FIRST_RECORD + 10);
    torn.rig.close(torn.rig.open());
    expectOld(torn);
  });

  test("still commits the entries before it", () => {
    const rig = new StoreRig(largeSegments);
    rig.isDamaged = true;
    const { store } = rig.open({ onDurable: () => {} });
    store.append(makeEntries(1, 5), { generation: 0, commitIndex: logIndex(2) });
    rig.clock.run();
    store.append(makeEntries(5, 1), { generation: 1, commitIndex: logIndex(5) });
    rig.disk.crash(loseNothing);
    rig.disk.flipBit(SEGMENT, FIRST_RECORD + 10);
    expect(rig.open().recovered.commitIndex).toBe(logIndex(4));
  });
});

describe("a batch that lost its second entry", () => {
  test("commits only its first entry, even after another one is appended", () => {
    const { rig, later } = replaced({ isDurable: false });
    rig.disk.flipBit(SEGMENT, SECOND_RECORD + 10);
    const opened = rig.open({ onDurable: () => {} });
    expect(opened.recovered.commitIndex).toBe(logIndex(3));
    const other = makeEntries(4, 1);
    opened.store.append(other, { generation: 0, commitIndex: logIndex(3) });
    rig.close(opened);
    const again = rig.open();
    expect(rig.records(again).slice(2)).toEqual(recordsOf([...later.slice(0, 1), ...other]));
    expect(again.recovered.commitIndex).toBe(logIndex(3));
  });
});

test("a commit index is not stored while the term is not durable", () => {
  const rig = new StoreRig(largeSegments);
  rig.isDamaged = true;
  const { store } = rig.open({ onDurable: () => {} });
  store.append(makeEntries(1, 2), { generation: 0, commitIndex: logIndex(1) });
  rig.clock.run();
  store.persistHardState({ term: term(5), votedFor: nodeId(2) }, () => {});
  store.append(makeEntries(3, 1), { generation: 0, commitIndex: logIndex(3) });
  // Both reach the disk here, but the store cannot rely on that.
  rig.disk.kill();
  expect(rig.open().recovered.commitIndex).toBe(logIndex(1));
});

test("a commit index is stored by the next append once the term is durable", () => {
  const rig = new StoreRig(largeSegments);
  rig.isDamaged = true;
  const { store } = rig.open({ onDurable: () => {} });
  store.persistHardState({ term: term(5), votedFor: nodeId(2) }, () => {});
  store.append(makeEntries(1, 2), { generation: 0, commitIndex: logIndex(1) });
  rig.clock.run();
  store.append(makeEntries(3, 1), { generation: 0, commitIndex: logIndex(1) });
  rig.disk.kill();
  expect(rig.open().recovered).toMatchObject({ commitIndex: 1, hardState: { term: 5 } });
});
