import { describe, expect, test } from "bun:test";
import { defaultLimits, type NodeLimits } from "../../../src/actors/limits";
import { Applier } from "../../../src/actors/state/applier";
import { encodeCommand } from "../../../src/codec/commands";
import { encodeEntry } from "../../../src/codec/entries";
import { indexPlus, type LogIndex, logIndex, term } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { setCommand } from "../../store/kv/applied-log";
import { FakeClock } from "../../support/fake-clock";

const command = encodeCommand(setCommand("key", "value"));

const entryAt = (index: LogIndex, brokenIndex: number) => {
  const bytes = index === brokenIndex ? command.subarray(1) : command;
  const draft =
    index === 1 ? ({ kind: "noop" } as const) : ({ kind: "command", command: bytes } as const);
  return encodeEntry(draft, { index, term: term(1), timeMs: 0 });
};

/** An applier over an unbounded log that records its callbacks in order. */
function applying(limits: Partial<NodeLimits> = {}, entriesPerRead = 100, brokenIndex = 0) {
  const clock = new FakeClock();
  const events: string[] = [];
  const projection = new KvProjection();
  const applier = new Applier({
    clock,
    limits: { ...defaultLimits, ...limits },
    log: {
      baseIndex: logIndex(0),
      read: (first, last) => {
        const count = Math.min(entriesPerRead, last - first + 1);
        return Array.from({ length: count }, (_, offset) =>
          entryAt(indexPlus(first, offset), brokenIndex),
        );
      },
    },
    projection,
    onEntryApplied: ({ index }, result) => events.push(`${index}: ${result?.kind ?? "nothing"}`),
    onFailure: (error) => events.push(`${error.code}: ${error.message}`),
    onApplied: () => events.push(`advanced to ${projection.appliedIndex}`),
  });
  return { applier, clock, projection, events };
}

describe("the applier", () => {
  test("resumes after a snapshot's state and reports its progress", () => {
    const { applier, clock, projection, events } = applying({ applySliceEntries: 2 });
    const newer = new KvProjection();
    for (let index = 1; index <= 7; index++) newer.apply(entryAt(logIndex(index), 0));
    const { stateHash } = newer;
    applier.applyThrough(logIndex(5));
    applier.onInstalled(null, newer);
    expect(events).toEqual(["1: nothing", "2: set", "advanced to 2", "advanced to 7"]);
    expect(applier.appliedIndex).toBe(logIndex(7));
    expect(projection.stateHash).toBe(stateHash);
    // The slice that was already scheduled has no work left.
    clock.advance(1);
    applier.applyThrough(logIndex(8));
    expect(events.slice(4)).toEqual(["advanced to 7", "8: set", "advanced to 8"]);
  });

  test("applies each committed entry once, in order, and reports its progress", () => {
    const { applier, projection, events } = applying({}, 2);
    applier.applyThrough(logIndex(3));
    expect(events).toEqual(["1: nothing", "2: set", "3: set", "advanced to 3"]);
    expect(projection.get("key")?.version).toBe(2);
    applier.applyThrough(logIndex(2));
    applier.applyThrough(logIndex(4));
    expect(events.filter((line) => line.endsWith(": set"))).toEqual(["2: set", "3: set", "4: set"]);
    expect(applier.appliedIndex).toBe(logIndex(4));
  });

  test("yields to the event loop after applySliceEntries", () => {
    const { applier, clock } = applying({ applySliceEntries: 10 });
    applier.applyThrough(logIndex(25));
    expect(applier.appliedIndex).toBe(logIndex(10));
    clock.defer(() => expect(applier.appliedIndex).toBe(logIndex(20)));
    clock.settle();
    expect(applier.appliedIndex).toBe(logIndex(25));
  });

  test("stops at an undecodable committed entry and reports a fatal error", () => {
    const { applier, events } = applying({}, 100, 3);
    applier.applyThrough(logIndex(4));
    applier.applyThrough(logIndex(5));
    expect(events.slice(0, 2)).toEqual(["1: nothing", "2: set"]);
    expect(events.slice(2)).toEqual([expect.stringContaining("log_corrupted: committed entry 3")]);
    expect(applier.appliedIndex).toBe(logIndex(2));
  });

  test("starts no slice after it is stopped", () => {
    const { applier, clock, events } = applying({ applySliceEntries: 2 });
    applier.applyThrough(logIndex(5));
    applier.stop();
    applier.applyThrough(logIndex(9));
    clock.settle();
    expect(events).toEqual(["1: nothing", "2: set", "advanced to 2"]);
  });
});
