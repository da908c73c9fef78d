/** One segment file: its bytes and its descriptor under failed writes and concurrent syncs. */
import { describe, expect, test } from "bun:test";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { Segment } from "../../../src/store/log/segment";
import { encodeBatch, encodeSegmentHead } from "../../../src/store/log/segment-format";
import { SegmentList } from "../../../src/store/log/segment-list";
import { NoSpaceError } from "../../../src/store/ports";
import { FakeClock } from "../../support/fake-clock";
import { seededRandom } from "../../support/seeded-random";
import { trackOpenFiles } from "../open-files";
import { makeEntries } from "../store-rig";

const HEAD = { previousBatch: 0, previousIndex: 0, isReset: false };
const NO_SPACE = { kind: "noSpace", bytesTaken: 0 } as const;

function mountDisk() {
  const disk = new SimulatedDisk();
  const files = trackOpenFiles(disk);
  const clock = new FakeClock();
  const fileSystem = disk.mount(clock);
  const create = (bytes = 0) =>
    Segment.create(fileSystem, { sequence: 1, head: HEAD, bytes, spare: null });
  return { disk, files, clock, fileSystem, create };
}

const batchOf = (number: number, bytes = 40) => ({
  header: { number, firstIndex: number, count: 1, durableBatch: 0, commitIndex: 0 },
  entries: makeEntries(number, 1, bytes),
});

/** Returns false if `work` found the disk full. */
function fits(work: () => void): boolean {
  try {
    work();
    return true;
  } catch (error) {
    if (error instanceof NoSpaceError) return false;
    throw error;
  }
}

test("a synced segment holds the accepted batches and zeros, whichever writes failed", () => {
  const { below, pick } = seededRandom("segment");
  for (let round = 0; round < 150; round++) {
    const { clock, create, disk } = mountDisk();
    const segment = create(pick([0, 500]));
    const accepted = [Buffer.from(encodeSegmentHead(HEAD))];
    const expectDurable = (isComplete: boolean) => {
      const file = disk.durableCopy().file(segment.name);
      const expected = Buffer.alloc(isComplete ? file.size : segment.end);
      Buffer.concat(accepted).copy(expected);
      expect(Buffer.from(file.read(0, expected.length))).toEqual(expected);
    };
    const syncInBackground = () => {
      segment.rewriteLost();
      let result: Error | null = null;
      segment.startSync((error) => {
        result = error;
      });
      clock.run();
      if (result !== null) throw result;
    };
    disk.onOperation = () => (below(3) === 0 ? { ...NO_SPACE, bytesTaken: below(300) } : null);
    let lastAppendFitted = true;
    for (let step = 0; step < 12; step++) {
      const batch = batchOf(accepted.length, pick([4, 40, 300]));
      if (below(3) > 0) {
        lastAppendFitted = fits(() => segment.append(batch, pick([null, 0, 400])));
        if (lastAppendFitted) accepted.push(Buffer.from(encodeBatch(batch.header, batch.entries)));
      } else if (fits(pick([() => segment.sync(), syncInBackground]))) {
        expectDurable(lastAppendFitted);
      }
      expect(segment.end).toBe(Buffer.concat(accepted).length);
    }
    disk.onOperation = () => null;
    segment.erasePartialWrite();
    segment.sync();
    expectDurable(true);
  }
});

test("a segment grows only when a batch does not fit, and needs space only for it", () => {
  const batch = batchOf(1);
  const end = encodeSegmentHead(HEAD).length + encodeBatch(batch.header, batch.entries).length;
  const sizeAfterAppend = (allocated: number, growth: number | null, capacity = Infinity) => {
    const { create, disk } = mountDisk();
    const segment = create(allocated);
    disk.capacityBytes = capacity;
    return fits(() => segment.append(batch, growth)) ? segment.file.size() : "full";
  };
  expect(sizeAfterAppend(end, 500)).toBe(end);
  expect(sizeAfterAppend(end - 1, 500)).toBe(end + 499);
  expect(sizeAfterAppend(end - 1, null)).toBe(end);
  expect(sizeAfterAppend(0, 500, end)).toBe(end);
  expect(sizeAfterAppend(0, 500, end - 1)).toBe("full");
});

describe("a background sync", () => {
  test.each([null, NO_SPACE, { kind: "ioError" }])("delays a close until it ends: %j", (fault) => {
    const { clock, create, disk, files } = mountDisk();
    const segment = create();
    const failures: boolean[] = [];
    disk.onOperation = () => fault;
    segment.startSync((error) => failures.push(error !== null));
    segment.close();
    segment.close();
    expect(files.names()).toEqual([segment.name]);
    clock.run();
    segment.close();
    expect([failures, files.names(), files.misuses]).toEqual([[fault !== null], [], []]);
  });

  test.each([
    { background: null, blocking: null, outcome: "durable" },
    { background: null, blocking: NO_SPACE, outcome: "retry" },
    { background: NO_SPACE, blocking: NO_SPACE, outcome: "retry" },
    { background: NO_SPACE, blocking: null, outcome: "fatal" },
  ])("that overlaps a blocking one: %j", ({ background, blocking, outcome }) => {
    const { clock, create, disk } = mountDisk();
    const segment = create();
    segment.append(batchOf(1), null);
    const faults = [background, blocking];
    disk.onOperation = () => faults.shift() ?? null;
    const outcomes: string[] = [];
    segment.startSync((error) => {
      if (error === null) outcomes.push("durable");
      else outcomes.push(error instanceof NoSpaceError ? "retry" : "fatal");
    });
    expect(fits(() => segment.sync())).toBe(blocking === null);
    clock.run();
    expect(outcomes).toEqual([outcome]);
  });
});

describe("a list of segments leaves no file or descriptor behind", () => {
  const STEPS: Record<string, (list: SegmentList) => void> = {
    add: (list) => list.add({ ...HEAD, previousIndex: 9 }, 500),
    reset: (list) => list.reset(HEAD),
    "prepared reset": (list) => {
      list.prepareReset();
      list.reset(HEAD);
    },
    truncatePrefix: (list) => list.truncatePrefix(5),
    dropLast: (list) => list.dropLast(),
  };

  test.each(Object.keys(STEPS))("after %s, wherever the disk is full", (step) => {
    for (let failing = 0, count = Infinity; failing <= count; failing++) {
      const { disk, files, fileSystem } = mountDisk();
      const list = new SegmentList(fileSystem, []);
      for (const previousIndex of [0, 5]) list.add({ ...HEAD, previousIndex }, 100);
      count = 0;
      disk.onOperation = ({ kind }) =>
        (kind === "write" || kind === "sync") && count++ === failing ? NO_SPACE : null;
      expect(fits(() => STEPS[step](list))).toBe(failing >= count);
      const names = list.segments.map(({ name }) => name);
      expect([disk.list(), files.names()]).toEqual([names, names]);
      list.close();
      expect([files.names(), files.misuses]).toEqual([[], []]);
    }
  });
});
