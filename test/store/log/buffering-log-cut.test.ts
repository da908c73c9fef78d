/** Tests cut, reset and roll while `BufferingLog` buffers entries on a full disk. */
import { expect, test } from "bun:test";
import { AssertionError } from "../../../src/base/assert";
import { logIndex, term } from "../../../src/model/types";
import { BufferingLog } from "../../../src/store/log/buffering-log";
import { makeEntries } from "../store-rig";
import { CutLogRig } from "./cut-log-rig";

/** Thirty durable entries and two buffered ones. */
function full() {
  const rig = CutLogRig.threeSegments();
  const log = new BufferingLog(rig.store);
  rig.disk.capacityBytes = rig.disk.usedBytes;
  const waiting = makeEntries(31, 2, 5000);
  log.append(waiting, { generation: 0, commitIndex: logIndex(0) });
  expect(log.isFull).toBe(true);
  return { rig, log, waiting };
}

const numbers = ({ baseIndex, durableIndex, lastIndex }: BufferingLog) =>
  [baseIndex, durableIndex, lastIndex].map(Number);

test("a reset drops buffered entries and accepts new ones", () => {
  const { rig, log } = full();
  rig.disk.capacityBytes += 1000;
  log.reset({ index: logIndex(50), term: term(2) });
  expect([log.isFull, ...numbers(log)]).toEqual([false, 50, 50, 50]);
  const entries = makeEntries(51, 1);
  log.append(entries, { generation: 1, commitIndex: logIndex(50) });
  expect(numbers(log)).toEqual([50, 50, 51]);
  expect(log.read(logIndex(51), logIndex(51), 1)[0]?.record).toEqual(entries[0]?.record);
});

test("a prepared reset succeeds on a full disk, and prepareReset reports lack of space", () => {
  const { rig, log } = full();
  expect(log.prepareReset()).toBe(false);
  rig.disk.capacityBytes += 200;
  expect(log.prepareReset()).toBe(true);
  rig.disk.capacityBytes = rig.disk.usedBytes;
  log.reset({ index: logIndex(50), term: term(2) });
  expect(numbers(log)).toEqual([50, 50, 50]);
  expect(rig.disk.list().filter((name) => name.endsWith(".tmp"))).toEqual([]);
});

test("a cut removes written entries and keeps buffered ones", () => {
  const { log, waiting } = full();
  log.truncatePrefix(logIndex(20));
  expect([log.isFull, ...numbers(log)]).toEqual([true, 20, 30, 32]);
  expect(() => log.read(logIndex(20), logIndex(32), 1)).toThrow(AssertionError);
  expect(log.read(logIndex(31), logIndex(32), 1)[0]).toBe(waiting[0]);
});

test("a roll requested on a full disk takes effect later", () => {
  const { rig, log } = full();
  log.roll();
  rig.disk.capacityBytes = Number.POSITIVE_INFINITY;
  log.restoreReserve();
  expect(log.isFull).toBe(false);
  expect(rig.segmentNames.at(-1)).toBe("log-00000004-0000000000000031.balsa");
});
