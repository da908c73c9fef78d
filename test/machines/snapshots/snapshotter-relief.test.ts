/** A full disk causes snapshots while they can free the log, and never a loop of them. */
import { expect, test } from "bun:test";
import { seededRandom } from "../../support/seeded-random";
import { begins, finish, start, taken } from "./snapshotter-driver";

const RARELY = { snapshotEntries: 1e9, snapshotBytesMin: 1e9 };
const onFullDisk = (machine, index, logBytes) =>
  machine.send({
    type: "applied",
    appliedIndex: index,
    logIndex: index,
    logBytes,
    isDiskFull: true,
  });

test("two snapshots free the log, after which further entries cause none", () => {
  const machine = start(RARELY);
  expect(machine.apply(10, 5_000)).toEqual([]);
  for (const index of [10, 11]) {
    expect(onFullDisk(machine, index, 4_990 + index)).toEqual([...begins]);
    finish(machine, index);
  }
  for (let index = 12; index < 100; index++) {
    expect(onFullDisk(machine, index, 4_990 + index)).toEqual([]);
  }
});

test("a snapshot that would not fit into the reserve is not tried", () => {
  const machine = start({ ...RARELY, lastSnapshot: taken(5, { bytes: 2_001 }) });
  expect(onFullDisk(machine, 10, 50_000)).toEqual([]);
});

test("a snapshot that lacked space is not repeated before its delay", () => {
  const machine = start(RARELY);
  onFullDisk(machine, 10, 5_000);
  machine.lackRoom();
  expect(onFullDisk(machine, 20, 50_000)).toEqual([]);
});

test("on a disk that stays full, snapshots write at most twice as much as the log", () => {
  const random = seededRandom("relief");
  const machine = start(RARELY);
  let [logBytes, count] = [0, 0];
  for (let index = 1; index <= 1_000; index++) {
    logBytes += random.below(200);
    if (onFullDisk(machine, index, logBytes).length === 0) continue;
    finish(machine, index, { bytes: 1_500 });
    count++;
  }
  expect(count).toBeWithin(10, 2 + (2 * logBytes) / 1_500);
});
