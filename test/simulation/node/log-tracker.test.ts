/** The log tracker must be independent of the store, or invariants could not catch its bugs. */
import { describe, expect, test } from "bun:test";
import { encodeEntry } from "../../../src/codec/entries";
import { type LogEntry, logIndex, term } from "../../../src/model/types";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { extendChain, LogTracker } from "../../../src/simulation/node/log-tracker";
import type { LogStore } from "../../../src/store/ports";

const entry = (index: number, inTerm: number, timeMs = 0): LogEntry =>
  encodeEntry({ kind: "noop" }, { index: logIndex(index), term: term(inTerm), timeMs });

/** A fake log that writes each append to a new segment and never reports durability. */
function watched() {
  const disk = new SimulatedDisk();
  const files = disk.mount({ setTimeout: () => null });
  const segment = files.open("log-1", { create: true });
  files.syncDirectory();
  const witness = new LogTracker(disk, []);
  const store = {
    append: () => segment.write(segment.size(), new Uint8Array(10)),
  } as unknown as LogStore;
  const inner = witness.watchDisk(store);
  const replaced: number[] = [];
  const log = witness.watchNode(inner as LogStore, (_, count) => replaced.push(count));
  const append = (...entries: readonly LogEntry[]) =>
    log.append(entries, { generation: 0, commitIndex: logIndex(0) });
  return { disk, segment, witness, append, replaced };
}

describe("the log tracker", () => {
  test("counts only synced entries as durable", () => {
    const { append, segment, witness } = watched();
    append(entry(1, 1), entry(2, 1));
    expect([witness.lastIndex, witness.durableIndex]).toEqual([logIndex(2), logIndex(0)]);
    segment.dataSync();
    append(entry(3, 1));
    expect(witness.durableIndex).toBe(logIndex(2));
  });

  test("counts a replaced tail as durable only after it is synced", () => {
    const { append, replaced, segment, witness } = watched();
    append(entry(1, 1), entry(2, 1), entry(3, 1));
    segment.dataSync();
    append(entry(2, 2), entry(3, 2));
    expect(replaced).toEqual([0, 2]);
    expect(witness.durableIndex).toBe(logIndex(1));
    segment.dataSync();
    expect(witness.durableIndex).toBe(logIndex(3));
    expect(witness.termAt(logIndex(3))).toBe(term(2));
  });

  test("counts nothing new as durable after a failed sync", () => {
    const { append, disk, segment, witness } = watched();
    append(entry(1, 1));
    disk.onOperation = () => ({ kind: "ioError" });
    expect(() => segment.dataSync()).toThrow();
    disk.onOperation = () => null;
    segment.dataSync();
    expect(witness.durableIndex).toBe(logIndex(0));
  });

  test("freezes its state when the process dies", () => {
    const { append, segment, witness } = watched();
    append(entry(1, 1));
    witness.freeze();
    segment.dataSync();
    expect(witness.durableIndex).toBe(logIndex(0));
  });

  test("has chain hashes that differ from the first differing entry", () => {
    const [a, b] = [watched(), watched()];
    a.append(entry(1, 1), entry(2, 1), entry(3, 1));
    b.append(entry(1, 1), entry(2, 1, 99), entry(3, 1));
    const same = [0, 1, 2, 3].map(
      (index) => a.witness.chainAt(logIndex(index)) === b.witness.chainAt(logIndex(index)),
    );
    expect(same).toEqual([true, true, false, false]);
    expect(a.witness.chainAt(logIndex(4))).toBe(undefined);
  });
});

describe("the log tracker after a snapshot", () => {
  const committed = new Map([10, 11, 12, 13].map((index) => [index, index * 7]));
  const chainOfCommitted = (index: number) => (index === 0 ? 0 : committed.get(index));
  const base = { index: logIndex(10), term: term(3) };

  function behindSnapshot(reset = () => {}) {
    const disk = new SimulatedDisk();
    const witness = new LogTracker(disk, [entry(11, 3)], base, chainOfCommitted);
    const store = { append: () => {}, reset } as unknown as LogStore;
    const log = witness.watchNode(store, () => {});
    const append = (...entries: readonly LogEntry[]) =>
      log.append(entries, { generation: 0, commitIndex: logIndex(0) });
    return { witness, append, log };
  }

  test("tracks terms from the base, and uses the committed chain before it", () => {
    const { witness } = behindSnapshot();
    expect([witness.lastIndex, witness.durableIndex].map(Number)).toEqual([11, 11]);
    expect([9, 10, 11, 12].map((index) => Number(witness.termAt(logIndex(index))))).toEqual([
      0, 3, 3, 0,
    ]);
    expect(witness.chainAt(logIndex(10))).toBe(70);
    expect(witness.chainAt(logIndex(11))).toBe(extendChain(70, entry(11, 3)));
  });

  test("truncates entries after the base", () => {
    const { append, witness } = behindSnapshot();
    append(entry(12, 3), entry(13, 3));
    append(entry(11, 4));
    expect([witness.lastIndex, witness.durableIndex].map(Number)).toEqual([11, 10]);
    expect(witness.chainAt(logIndex(11))).toBe(extendChain(70, entry(11, 4)));
  });

  test("treats a newer snapshot as durable immediately", () => {
    const { append, log, witness } = behindSnapshot();
    append(entry(12, 3));
    log.reset({ index: logIndex(13), term: term(5) });
    expect([witness.lastIndex, witness.durableIndex].map(Number)).toEqual([13, 13]);
    expect(witness.chainAt(logIndex(13))).toBe(91);
    expect(Number(witness.termAt(logIndex(13)))).toBe(5);
    append(entry(14, 5));
    expect(witness.chainAt(logIndex(14))).toBe(extendChain(91, entry(14, 5)));
  });

  test("trusts only the common prefix of log and snapshot after a crash during a reset", () => {
    const { log, witness } = behindSnapshot(() => {
      throw new Error("died");
    });
    expect(() => log.reset({ index: logIndex(13), term: term(5) })).toThrow("died");
    // Entry 11 is not the committed one: the snapshot may have replaced it, or not yet.
    expect([witness.durableIndex, witness.lastIndex].map(Number)).toEqual([10, 11]);
  });
});
