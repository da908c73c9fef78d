/** The journal survives restarts, is bounded in size, and never stops the node. */
import { describe, expect, test } from "bun:test";
import { STALL_SAMPLE_MS } from "../../src/model/conditions";
import { nodeId, term } from "../../src/model/types";
import { Journal, SEGMENTS_MAX, SIGN_INTERVAL_MS } from "../../src/observe/journal";
import {
  encodeTransition,
  LATEST_FILE,
  REASON_LENGTH_MAX,
  SEGMENT_HEAD,
  segmentNames,
} from "../../src/observe/journal-files";
import type { Transition } from "../../src/observe/transitions";
import { SimulatedDisk } from "../../src/simulation/disk/disk";
import { encodePreamble } from "../../src/store/directory/data-files";
import { FakeClock } from "../support/fake-clock";

const at = (seq: number, change: Partial<Transition> = {}): Transition => ({
  seq,
  node: nodeId(1),
  machine: "raft",
  from: "follower.awaiting",
  event: "after electionTimeout",
  to: "preCandidate",
  term: term(7),
  index: 12,
  cause: { kind: "no_contact", ms: 600 + seq },
  reason: `had no contact with a leader for ${600 + seq} ms`,
  monotonicMs: 1_000 * seq,
  wallMs: 1_700_000_000_000 + seq,
  ...change,
});
const range = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, place) => at(first + place));

/** A disk on which successive journals are opened. */
function setup(segmentBytesMax = 1_000) {
  const disk = new SimulatedDisk();
  const clock = new FakeClock();
  const lines: string[] = [];
  const start = () =>
    new Journal({
      files: disk.mount(clock),
      clock,
      logger: (level, message) => lines.push(`${level}: ${message}`),
      segmentBytesMax,
    });
  const seqs = (journal: Journal) => journal.takeLoaded().map(({ seq }) => seq);
  const write = (transitions: readonly Transition[]) => {
    const journal = start();
    for (const transition of transitions) journal.add(transition);
    clock.settle();
    return journal;
  };
  return { disk, clock, lines, start, seqs, write };
}

describe("the journal", () => {
  test("restores every field of a transition", () => {
    const { start, write } = setup();
    const transitions = [
      at(1),
      at(2, { from: null, index: null, cause: null }),
      at(3, { to: null, reason: "ende, ü" }),
    ];
    write(transitions);
    expect(start().takeLoaded()).toEqual(transitions);
  });

  test("writes at the end of the event loop iteration and on close", () => {
    const { disk, seqs, start } = setup();
    const journal = start();
    journal.add(at(1));
    expect(disk.file("journal-1").size).toBe(SEGMENT_HEAD.length);
    journal.close();
    expect(seqs(start())).toEqual([1]);
    journal.add(at(2));
    expect(seqs(start())).toEqual([1]);
  });

  test("appends to the segment of the previous run", () => {
    const { disk, seqs, start, write } = setup();
    write(range(1, 3));
    write(range(4, 5));
    expect(seqs(start())).toEqual([1, 2, 3, 4, 5]);
    expect(segmentNames(disk.list())).toEqual(["journal-1"]);
  });

  test("keeps the current segment and the complete previous one", () => {
    const { disk, seqs, start, write } = setup();
    write(range(1, 100));
    const found = seqs(start());
    const fits = Math.floor((1_000 - SEGMENT_HEAD.length) / encodeTransition(at(1)).length);
    expect(segmentNames(disk.list())).toHaveLength(2);
    expect(disk.usedBytes).toBeLessThanOrEqual(2_000 + SEGMENT_HEAD.length);
    expect(found.at(-1)).toBe(100);
    expect(found.length).toBeGreaterThan(fits);
    expect(found).toEqual(range(101 - found.length, 100).map(({ seq }) => seq));
  });

  test("silently drops damaged records and starts a new segment", () => {
    const { disk, lines, seqs, start, write } = setup(100_000);
    write(range(1, 10));
    const length = encodeTransition(at(1)).length;
    disk.flipBit("journal-1", SEGMENT_HEAD.length + 4 * length + 20);
    const intact = [1, 2, 3, 4, 6, 7, 8, 9, 10];
    expect(seqs(start())).toEqual(intact);
    write(range(11, 12));
    expect(segmentNames(disk.list())).toEqual(["journal-1", "journal-2"]);
    expect(seqs(start())).toEqual([...intact, 11, 12]);
    expect(lines).toEqual([]);
  });

  test("prefers the later of two segments that use the same sequence numbers", () => {
    const { disk, seqs, start, write } = setup(100_000);
    write(range(1, 10));
    disk.flipBit("journal-1", SEGMENT_HEAD.length + 4 * encodeTransition(at(1)).length + 20);
    write(range(5, 6));
    expect(seqs(start())).toEqual([1, 2, 3, 4, 5, 6]);
  });

  test("drops a torn last record", () => {
    const { disk, seqs, start, write } = setup();
    write(range(1, 3));
    disk.cut("journal-1", disk.file("journal-1").size - 1);
    expect(seqs(start())).toEqual([1, 2]);
    write(range(3, 3));
    expect(seqs(start())).toEqual([1, 2, 3]);
  });

  test("neither reads nor modifies a segment of a newer version", () => {
    const { clock, disk, lines, seqs, start, write } = setup();
    const later = disk.mount(clock).open("journal-1", { create: true });
    later.write(0, encodePreamble({ magic: "BALSATRN", version: 3 }));
    expect(seqs(write(range(1, 1)))).toEqual([]);
    expect(segmentNames(disk.list())).toEqual(["journal-1", "journal-2"]);
    expect(seqs(start())).toEqual([1]);
    expect(lines).toEqual([]);
  });

  test("truncates a long reason", () => {
    const { start, write } = setup(100_000);
    write([at(1, { reason: "x".repeat(REASON_LENGTH_MAX + 1) })]);
    expect(start().takeLoaded()[0]?.reason).toHaveLength(REASON_LENGTH_MAX);
  });

  const off = "warn: the transition journal is disabled until the next restart";

  test("disables itself with one warning if the disk is full", () => {
    const { clock, disk, lines, start } = setup();
    disk.capacityBytes = 300;
    const journal = start();
    for (const transition of range(1, 20)) {
      journal.add(transition);
      clock.settle();
    }
    expect(lines).toEqual([off]);
    journal.close();
  });

  test("disables itself after an I/O error, at startup or later", () => {
    const { clock, disk, lines, start, write } = setup();
    write(range(1, 3));
    disk.readOnly = true;
    const journal = start();
    expect(journal.takeLoaded()).toHaveLength(3);
    journal.add(at(4));
    clock.settle();
    expect(lines).toEqual([off]);
    disk.onOperation = ({ kind }) => (kind === "read" ? { kind: "ioError" } : null);
    expect(start().takeLoaded()).toEqual([]);
    expect(lines).toEqual([off, off]);
  });
});

describe("earlier releases", () => {
  /** Writes a segment as 0.4.0 does. */
  function writeEarlier({ clock, disk }: ReturnType<typeof setup>, name: string, seqs: number[]) {
    const records = seqs.map((seq) => encodeTransition(at(seq, { cause: undefined })));
    const head = encodePreamble({ magic: "BALSATRN", version: 1 });
    disk
      .mount(clock)
      .open(name, { create: true })
      .write(0, Buffer.concat([head, ...records]));
  }

  test("their segment is read, and is left as they can read it", () => {
    const world = setup();
    writeEarlier(world, "journal-1", [1, 2]);
    const { size } = world.disk.file("journal-1");
    world.write([at(3)]);
    const causes = world
      .start()
      .takeLoaded()
      .map(({ cause }) => cause?.kind);
    expect(causes).toEqual([undefined, undefined, "no_contact"]);
    expect(world.disk.file("journal-1").size).toBe(size);
  });

  test("their records after a rollback are kept, and no earlier sign of life follows", () => {
    const world = setup();
    world.write(range(1, 5)).sample(0, (ms) => sign(6, ms));
    writeEarlier(world, "journal-2", [1, 2]);
    expect(world.seqs(world.start())).toEqual([1, 2]);
    world.write([at(3)]);
    expect(world.seqs(world.start())).toEqual([1, 2, 3]);
  });
});

const sign = (seq: number, ms: number): Transition =>
  at(seq, { machine: "process", event: "alive", cause: { kind: "alive", ms } });

describe("the sign of life", () => {
  /** A journal with one transition. `run` samples it, and returns the number of syncs. */
  function living() {
    const world = setup(100_000);
    const journal = world.write([at(1)]);
    let [syncs, commitIndex] = [0, 0];
    world.disk.onOperation = ({ kind }) => {
      if (kind === "sync") syncs += 1;
      return null;
    };
    const run = (ms: number, { isBusy = false, seq = 2 } = {}): number => {
      const before = syncs;
      for (let passedMs = 0; passedMs < ms; passedMs += STALL_SAMPLE_MS) {
        const wallMs = world.clock.nowMs();
        journal.sample(isBusy ? ++commitIndex : commitIndex, (ms) => ({
          ...sign(seq, ms),
          wallMs,
        }));
        world.clock.advance(STALL_SAMPLE_MS);
      }
      return syncs - before;
    };
    return { ...world, journal, run };
  }

  test("costs one sync per interval, and no space", () => {
    const { disk, run } = living();
    run(2_000);
    const { usedBytes } = disk;
    expect(run(60_000)).toBe(60_000 / SIGN_INTERVAL_MS.idle);
    expect(run(60_000, { isBusy: true })).toBe(60_000 / SIGN_INTERVAL_MS.busy);
    expect(disk.usedBytes).toBeLessThan(usedBytes + 8);
  });

  test.each([false, true])("bounds the time of a power failure (busy: %p)", (isBusy) => {
    const { clock, disk, run, start } = living();
    run(90_000, { isBusy });
    disk.crash(() => 0);
    const [first, last, ...more] = start().takeLoaded();
    expect([first, more]).toEqual([at(1), []]);
    expect(clock.nowMs() - last.wallMs).toBeWithin(0, last.cause.ms);
    expect(last.cause.ms).toBe(SIGN_INTERVAL_MS[isBusy ? "busy" : "idle"] + STALL_SAMPLE_MS);
    clock.settle();
    expect(start().takeLoaded()).toEqual([first, last]);
  });

  test("still bounds a run whose last transition is newer, but not one that has exited", () => {
    const { clock, journal, run, start } = living();
    run(500);
    journal.add(at(2, { monotonicMs: at(2).monotonicMs + 400 }));
    clock.settle();
    expect(start().takeLoaded().at(-1)).toMatchObject({ seq: 3, cause: { ms: 1_100 } });
    journal.add(at(3, { machine: "recovery", to: null }));
    journal.close();
    expect(start().takeLoaded().at(-1)).toMatchObject({ seq: 3, to: null });
  });

  test("waits for a slow disk, and allows for it", () => {
    const { disk, run, start } = living();
    run(2_000);
    disk.syncDelayMs = () => 6_000;
    expect(run(60_000, { isBusy: true })).toBeLessThanOrEqual(10);
    expect(start().takeLoaded().at(-1).cause.ms).toBeGreaterThan(12_000);
  });

  test("continues on a full disk, shows the gap, and gives way to the exit", () => {
    const { disk, journal, run, seqs, start } = living();
    run(2_000);
    disk.capacityBytes = disk.usedBytes + 8;
    journal.add(at(2));
    run(6_000, { seq: 3 });
    expect(seqs(start())).toEqual([1, 3]);
    journal.add(at(3, { machine: "recovery", to: null, cause: null, reason: "" }));
    journal.close();
    expect(start().takeLoaded().at(-1)).toMatchObject({ seq: 3, to: null });
  });

  test("is deleted if it cannot be renewed", () => {
    const { disk, run } = living();
    run(2_000);
    disk.onOperation = ({ kind }) => (kind === "write" ? { kind: "ioError" } : null);
    run(6_000);
    expect(disk.has(LATEST_FILE)).toBe(false);
  });
});

test("repeated power failures do not push earlier records out", () => {
  const { disk, seqs, start, write } = setup(100_000);
  for (let seq = 1; seq <= SEGMENTS_MAX + 2; seq++) {
    write([at(seq), at(seq + 1)]);
    disk.cut(`journal-${seq}`, disk.file(`journal-${seq}`).size - 1);
  }
  expect(seqs(start())).toEqual(range(3, SEGMENTS_MAX + 2).map(({ seq }) => seq));
  expect(segmentNames(disk.list())).toHaveLength(SEGMENTS_MAX);
});
