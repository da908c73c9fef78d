import { describe, expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { bytesAfterSnapshot } from "../../../src/actors/raft/raft-input";
import { Snapshotter } from "../../../src/actors/snapshots/snapshotter.actor";
import { TURN_MS_MAX } from "../../../src/actors/snapshots/writing-pace";
import { dueIndexAfter, entriesBetween } from "../../../src/machines/snapshots/snapshotter-setup";
import { logIndex, type SnapshotInfo, term } from "../../../src/model/types";
import type { LogStore } from "../../../src/store/ports";
import type { SnapshotStore, SnapshotWriting } from "../../../src/store/snapshots/snapshot-store";
import { about, foldOf } from "../../store/snapshots/snapshot-rig";
import { FakeClock } from "../../support/fake-clock";

const infoOf = (lastIndex: number): SnapshotInfo => ({
  lastIndex: logIndex(lastIndex),
  lastTerm: term(1),
  byteLength: 100,
  checksum: lastIndex,
});

/** A store whose snapshots have three slices each. It records every operation in order. */
function compacting({ entries = 10, isDurable = true, snapshotEntries = 1000 } = {}) {
  const clock = new FakeClock();
  const projection = foldOf(entries);
  const events: string[] = [];
  let published: readonly SnapshotInfo[] = [];
  let begun = 0;
  const write = (): SnapshotWriting => {
    const name = `snapshot ${++begun}`;
    const { appliedIndex } = projection;
    let slices = 0;
    return {
      byteLength: 100,
      writeSlice: () => {
        events.push(`${name}: slice ${++slices}`);
        return slices === 3;
      },
      sync: (done) => clock.setTimeout(() => done(isDurable), 1),
      publish: () => {
        events.push(`${name}: published`);
        published = [infoOf(appliedIndex), ...published];
        return infoOf(appliedIndex);
      },
      abandon: () => events.push(`${name}: abandoned`),
    };
  };
  const snapshots = { write, isNeeded: () => false } as unknown as SnapshotStore;
  Object.defineProperty(snapshots, "published", { get: () => published });
  const log = {
    roll: (): unknown => null,
    bytesWritten: 0,
    lastIndex: logIndex(10),
    durableIndex: logIndex(100),
    termDurability: (_term: number) => "durable",
  };
  const raft = { currentTerm: 3 };
  const compaction = new Snapshotter({
    clock,
    limits: defaultLimits,
    log: log as unknown as LogStore,
    logger: () => {},
    projection,
    snapshots,
    settings: { snapshotIntervalMs: 60_000, snapshotEntries },
    phase: { rank: 0, of: 1 },
    recoveredLogBytes: 0,
    watch: null,
    currentTerm: () => raft.currentTerm,
    configurationAt: () => about.configuration,
    onPublished: ({ lastIndex }, baseIndex) => events.push(`log: ${baseIndex} of ${lastIndex}`),
  });
  compaction.start();
  compaction.onApplied();
  return { clock, compaction, log, projection, raft, events };
}

describe("the snapshotter", () => {
  test("writes a snapshot in slices, publishes it and allows log truncation", () => {
    const { clock, compaction, events } = compacting();
    compaction.request((end) => events.push(`asker: ${"lastIndex" in end ? end.lastIndex : end}`));
    expect(events).toEqual([]);
    clock.advance(25);
    expect(events).toEqual([
      "snapshot 1: slice 1",
      "snapshot 1: slice 2",
      "snapshot 1: slice 3",
      "snapshot 1: published",
      "log: 0 of 10",
      "asker: 10",
    ]);
  });

  test("takes a snapshot after its interval, although too few entries were applied", () => {
    const { clock, events } = compacting();
    clock.advance(59_000);
    expect(events).toEqual([]);
    clock.advance(1_100);
    expect(events.at(-1)).toBe("log: 0 of 10");
  });

  test("aborts a snapshot and reports an error if its sync finds the disk full", () => {
    const { clock, compaction, events } = compacting({ isDurable: false });
    compaction.request((end) => events.push(`asker: ${"code" in end && end.code}`));
    clock.advance(25);
    expect(events.slice(3)).toEqual(["snapshot 1: abandoned", "asker: out_of_space"]);
  });

  test.each([
    ["durable", "snapshot 1: published"],
    ["noSpace", "snapshot 1: abandoned"],
  ])("waits for the term that committed its entries, but no later one (%s)", (result, event) => {
    const { clock, compaction, events, log, raft } = compacting();
    raft.currentTerm = 4;
    log.termDurability = (term) => (term < 3 ? "durable" : "pending");
    compaction.request(() => {});
    clock.advance(100);
    expect(events).toHaveLength(3);
    log.termDurability = (term) => (term === 3 ? result : "pending");
    clock.advance(25);
    expect(events[3]).toBe(event);
  });

  test("fails all pending requests when the node stops", () => {
    const { clock, compaction, events } = compacting();
    for (const caller of [1, 2]) {
      compaction.request((end) => events.push(`asker ${caller}: ${"code" in end && end.code}`));
    }
    compaction.stop();
    clock.advance(25);
    expect(events).toEqual([
      "snapshot 1: abandoned",
      "asker 1: shutting_down",
      "asker 2: shutting_down",
    ]);
  });

  test("starts a new snapshot after an aborted one, without running its leftover slices", () => {
    const { clock, compaction, projection, events } = compacting();
    compaction.request(() => {});
    // The leader's snapshot arrives before the first slice, and a client requests another.
    projection.replaceState(foldOf(20));
    compaction.onInstalled(infoOf(20), projection);
    projection.replaceState(foldOf(30));
    compaction.onApplied();
    compaction.request(() => {});
    clock.advance(25);
    expect(events).toEqual([
      "snapshot 1: abandoned",
      "snapshot 2: slice 1",
      "snapshot 2: slice 2",
      "snapshot 2: slice 3",
      "snapshot 2: published",
      "log: 0 of 30",
    ]);
  });

  test("uses a snapshot's key and result counts to schedule the next", () => {
    const { clock, compaction, projection, events } = compacting({
      entries: 40,
      snapshotEntries: 2,
    });
    const parts = projection.size + projection.cachedResultCount;
    clock.advance(25);
    const taken = events.length;
    expect(events.at(-1)).toBe("log: 0 of 40");
    const spacing = entriesBetween(2, parts);
    expect(spacing).toBeGreaterThan(2);
    const dueIndex = dueIndexAfter(logIndex(40), spacing, { rank: 0, of: 1 });
    for (let entries = 41; entries <= dueIndex; entries++) {
      expect(events.length).toBe(taken);
      foldOf(entries, projection);
      compaction.onApplied();
      clock.advance(25);
    }
    expect(events.at(-1)).toBe(`log: 40 of ${dueIndex}`);
  });

  test("starts the next snapshot from the current log position", () => {
    const { clock, compaction, log, projection, events } = compacting();
    compaction.request(() => {});
    log.roll = () => events.push(`log: turned at ${log.lastIndex}`);
    log.bytesWritten += defaultLimits.snapshotLogBytesMax;
    projection.replaceState(foldOf(12));
    log.lastIndex = logIndex(12);
    compaction.onApplied();
    // Appended, and not applied yet, when the next one is due.
    log.lastIndex = logIndex(14);
    clock.advance(25);
    expect(events.slice(-2)).toEqual(["log: 0 of 10", "log: turned at 14"]);
    projection.replaceState(foldOf(13));
    compaction.onApplied();
    clock.advance(25);
    expect(events.at(-1)).toBe("log: turned at 14");
    projection.replaceState(foldOf(14));
    compaction.onApplied();
    clock.advance(25);
    expect(events.at(-1)).toBe("log: 10 of 14");
  });

  test("ends a turn at its time limit, however fast the log grows", () => {
    const { clock, compaction, log, events } = compacting();
    const sliceMs = TURN_MS_MAX / 2 + 1;
    clock.nowMs = () => events.length * sliceMs;
    clock.defer = () => events.push("the next turn");
    compaction.request(() => {});
    log.bytesWritten += defaultLimits.snapshotLogBytesMax;
    clock.advance(1);
    expect(events).toEqual(["snapshot 1: slice 1", "snapshot 1: slice 2", "the next turn"]);
  });

  test("measures the recovered log after the newest snapshot", () => {
    const entries = [3, 4, 5, 6].map((index) => ({
      index: logIndex(index),
      term: term(1),
      kind: "command" as const,
      byteLength: 10 ** (index - 3),
      configuration: null,
    }));
    const { configuration } = about;
    const snapshot = { info: infoOf(4), configuration, timeMs: 0 };
    expect(bytesAfterSnapshot({ entries, snapshot })).toBe(1_100);
    expect(bytesAfterSnapshot({ entries, snapshot: null })).toBe(1_111);
    expect(bytesAfterSnapshot({ entries: [], snapshot })).toBe(0);
  });
});
