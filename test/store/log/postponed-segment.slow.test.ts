/** A new segment needs blocking syncs, so it waits while a background sync is stalled. */
import { expect, test } from "bun:test";
import { defaultStoreLimits } from "../../../src/store/limits";
import { POSTPONED_SIZE_FACTOR } from "../../../src/store/log/segmented-log";
import { NoSpaceError } from "../../../src/store/ports";
import { randomFrom } from "../../support/seeded-random";
import { StoreRig } from "../store-rig";

const STALL_MS = 3_000;

/** A log with segments of 4 KiB, whose second entry has waited `pendingMs` for its sync. */
function stalledLog(pendingMs = 101) {
  const rig = new StoreRig();
  const opened = rig.open();
  const append = (batches: number, bytes = 900): void => {
    for (let batch = 0; batch < batches; batch++) rig.append(opened, 1, { bytes });
  };
  append(1);
  rig.clock.run();
  rig.disk.syncDelayMs = () => STALL_MS;
  append(1);
  rig.disk.syncDelayMs = () => 1;
  rig.clock.advance(pendingMs);
  const segments = (): string[] => rig.disk.list().filter((name) => name.startsWith("log-"));
  return { append, log: opened.store, opened, rig, segments };
}

test.each(["its size", "a snapshot"])("a segment that is due to %s waits for a stall", (cause) => {
  const { append, log, rig, segments } = stalledLog();
  const operations = new Set<string>();
  rig.disk.onOperation = ({ kind }) => {
    operations.add(kind);
    return null;
  };
  if (cause === "a snapshot") log.roll();
  append(cause === "a snapshot" ? 1 : 8);
  expect([...operations]).toEqual(["write"]);
  expect<number>(log.durableIndex).toBe(1);

  rig.clock.advance(STALL_MS);
  expect(log.durableIndex).toBe(log.lastIndex);
  append(1, 10);
  expect(segments()).toHaveLength(2);
});

test("a sync that has been pending for 100 ms postpones nothing", () => {
  const { append, segments } = stalledLog(100);
  append(3);
  expect(segments()).toHaveLength(2);
});

test("a segment grows to at most four times its size, which is 64 MiB by default", () => {
  const { append, rig, segments } = stalledLog();
  append(18);
  expect(segments()).toHaveLength(2);
  expect(rig.disk.file(segments()[0]).size).toBeWithin(15 * 1024, 16 * 1024 + 1);
  expect(POSTPONED_SIZE_FACTOR * defaultStoreLimits.segmentBytesMax).toBe(64 * 1024 * 1024);
});

test("the append that finds the disk full starts the postponed segment", () => {
  const { append, log, rig, segments } = stalledLog();
  append(6);
  expect(segments()).toHaveLength(1);
  rig.leaveRoom(0);
  append(1);
  expect(log.hasFreeSpace).toBe(false);
  expect(segments()).toHaveLength(2);
});

test.each([Number.POSITIVE_INFINITY, 6_000, 3_000])(
  "a crash at any operation loses nothing durable, with %d bytes free",
  (freeBytes) => {
    const play = ({ append, log, opened, rig }: ReturnType<typeof stalledLog>): void => {
      rig.leaveRoom(freeBytes);
      const steps = [
        () => append(4),
        () => rig.append(opened, 2, { first: log.lastIndex - 1 }),
        () => append(2, 1_600),
        () => rig.clock.advance(STALL_MS),
        () => append(2),
        () => rig.clock.run(),
      ];
      for (const step of steps) {
        try {
          step();
        } catch (error) {
          if (!(error instanceof NoSpaceError)) throw error;
        }
      }
    };
    const whole = stalledLog();
    const operations = whole.rig.operationsOf(() => play(whole));
    expect(whole.rig.disk.file(whole.segments()[0]).size).toBeGreaterThan(4096);
    expect(whole.log.hasFreeSpace).toBe(freeBytes === Number.POSITIVE_INFINITY);
    for (let run = 0; run < 6 * operations; run++) {
      const stalled = stalledLog();
      const { rig } = stalled;
      rig.dieAt(run % operations);
      rig.survives(() => play(stalled));
      expect(rig.hasDied).toBe(true);
      // The first round only kills the process. The others also cut the power.
      if (run >= operations) rig.disk.crash(randomFrom(run).random);
      rig.disk.onOperation = () => null;
      // This compares the recovered log with everything that was reported as durable.
      rig.open();
    }
  },
);
