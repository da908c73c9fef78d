/** Log messages while a disk fills up and is freed. */
import { expect, test } from "bun:test";
import { DiskMonitor, type DiskMonitorOptions } from "../../../src/actors/health/disk-monitor";
import { defaultLimits } from "../../../src/actors/limits";
import { FakeClock } from "../../support/fake-clock";

test("logs when the disk is full, when its reserve is exhausted, and when space is freed", () => {
  const logged: string[] = [];
  const disk = { hasFreeSpace: true, isFull: false };
  const raft = { context: { id: 1 }, step: () => {} };
  const keeper = new DiskMonitor({
    clock: new FakeClock(),
    limits: defaultLimits,
    log: disk,
    logger: (level, message) => logged.push(`${level}: ${message}`),
    raft,
  } as unknown as DiskMonitorOptions);
  const after = (change: Partial<typeof disk>) => {
    Object.assign(disk, change);
    keeper.checkSpace();
    keeper.checkSpace();
    return logged.splice(0);
  };
  const spent = "warn: the disk of this node is full: the reserved space is in use";
  const full =
    "warn: the disk of this node is completely full: writes cannot be stored until space is freed";
  expect(after({})).toEqual([]);
  expect(after({ hasFreeSpace: false })).toEqual([spent]);
  expect(after({ isFull: true })).toEqual([full]);
  expect(after({ isFull: false })).toEqual([]);
  expect(after({ hasFreeSpace: true })).toEqual([
    "info: the disk of this node has free space again",
  ]);
  expect(after({ hasFreeSpace: false, isFull: true })).toEqual([spent, full]);
});
