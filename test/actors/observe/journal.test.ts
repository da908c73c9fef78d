/** The journal survives restarts, is bounded in size, and never stops the node. */
import { describe, expect, test } from "bun:test";
import {
  encodeTransition,
  Journal,
  REASON_LENGTH_MAX,
  SEGMENT_HEAD,
} from "../../../src/actors/observe/journal";
import type { Transition } from "../../../src/actors/observe/transitions";
import { nodeId, term } from "../../../src/model/types";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { encodePreamble } from "../../../src/store/directory/data-files";
import { FakeClock } from "../../support/fake-clock";

const at = (seq: number, change: Partial<Transition> = {}): Transition => ({
  seq,
  node: nodeId(1),
  machine: "raft",
  from: "follower.awaiting",
  event: "after electionTimeout",
  to: "preCandidate",
  term: term(7),
  index: 12,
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
      at(2, { from: null, index: null }),
      at(3, { to: null, reason: "ende, ü" }),
    ];
    write(transitions);
    expect(start().takeLoaded()).toEqual(transitions);
  });

  test("writes at the end of the event loop iteration and on close", () => {
    const { disk, seqs, start } = setup();
    const journal = start();
    journal.add(at(1));
    expect(disk.list()).toEqual([]);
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
    expect(disk.list()).toEqual(["journal-1"]);
  });

  test("keeps the current segment and the complete previous one", () => {
    const { disk, seqs, start, write } = setup();
    write(range(1, 100));
    const found = seqs(start());
    const fits = Math.floor((1_000 - SEGMENT_HEAD.length) / encodeTransition(at(1)).length);
    expect(disk.list()).toHaveLength(2);
    expect(disk.usedBytes).toBeLessThanOrEqual(2_000);
    expect(found.at(-1)).toBe(100);
    expect(found.length).toBeGreaterThan(fits);
    expect(found).toEqual(range(101 - found.length, 100).map(({ seq }) => seq));
  });

  test("silently drops damaged records and starts a new segment", () => {
    const { disk, lines, seqs, start, write } = setup(100_000);
    write(range(1, 10));
    const length = encodeTransition(at(1)).length;
    disk.flipBit("journal-1", SEGMENT_HEAD.length + 4 * length + 20);
    expect(seqs(start())).toEqual([1, 2, 3, 4]);
    write(range(5, 6));
    expect(disk.list()).toEqual(["journal-1", "journal-2"]);
    expect(seqs(start())).toEqual([1, 2, 3, 4, 5, 6]);
    expect(lines).toEqual([]);
  });

  test("drops a torn last record", () => {
    const { disk, seqs, start, write } = setup();
    write(range(1, 3));
    disk.cut("journal-1", disk.usedBytes - 1);
    expect(seqs(start())).toEqual([1, 2]);
    write(range(3, 3));
    expect(seqs(start())).toEqual([1, 2, 3]);
  });

  test("neither reads nor modifies a segment of a newer version", () => {
    const { clock, disk, lines, seqs, start, write } = setup();
    const later = disk.mount(clock).open("journal-1", { create: true });
    later.write(0, encodePreamble({ magic: "BALSATRN", version: 2 }));
    expect(seqs(write(range(1, 1)))).toEqual([]);
    expect(disk.list()).toEqual(["journal-1", "journal-2"]);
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
