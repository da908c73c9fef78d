/** The schedule of the memory check, and the writes that a node with a full disk accepts. */
import { describe, expect, test } from "bun:test";
import { BUFFERED_DELETE_BYTES_MAX, DiskMonitor } from "../../../src/actors/health/disk-monitor";
import { MemoryCheck } from "../../../src/actors/health/memory-check";
import { defaultLimits } from "../../../src/actors/limits";
import { deleteCommand, setCommand } from "../../store/kv/applied-log";
import { FakeClock } from "../../support/fake-clock";

test("the memory check starts a pass at each interval, pauses within it, and fails once", () => {
  const clock = new FakeClock();
  const results = ["more", "end", "more", "more", "more", "end", "end", "damaged"];
  const timesMs: number[] = [];
  const failures: string[] = [];
  new MemoryCheck({
    clock,
    limits: { scrubEveryMs: 100, scrubPauseMs: 40 },
    projection: { scrub: () => results[timesMs.push(clock.nowMs()) - 1] },
    onFailure: ({ code }) => failures.push(code),
  }).start();
  clock.advance(1000);
  expect(timesMs).toEqual([100, 140, 200, 240, 280, 320, 360, 460]);
  expect(failures).toEqual(["memory_corrupted"]);
});

describe("the disk monitor", () => {
  const SET = setCommand("key", "value");
  const DELETE = deleteCommand("key");

  /** Node 1 leads three voters. */
  function monitoring(fullDisks: number[], disk = {}) {
    const clock = new FakeClock();
    const calls: string[] = [];
    const log = {
      ...{ isFull: false, hasFreeSpace: true, lastIndex: 10, durableIndex: 9, ...disk },
      rewriteDurableMark: () => calls.push("mark"),
      restoreReserve: () => calls.push("reserve"),
    };
    const configurations = [{ configuration: { voters: [1, 2, 3].map((id) => ({ id })) } }];
    const context = { id: 1, commitIndex: 10, configurations, leadership: {} };
    context.fullDisks = new Set(fullDisks);
    const raft = { context, step: ({ type }) => calls.push(type) };
    const monitor = new DiskMonitor({ clock, raft, limits: defaultLimits, log, logger: () => {} });
    const accepted = () => [SET, DELETE].map((command) => monitor.refuse(command, 1) === null);
    return { accepted, calls, clock, context, log, monitor };
  }

  test("refuses sets without a majority that has space, or with a completely full disk", () => {
    expect(monitoring([]).accepted()).toEqual([true, true]);
    expect(monitoring([1]).accepted()).toEqual([true, true]);
    expect(monitoring([2, 3]).accepted()).toEqual([false, true]);
    expect(monitoring([1], { isFull: true }).accepted()).toEqual([false, true]);
  });

  test("buffers a limited number of deletes, and only while the followers commit them", () => {
    const { accepted, context, log } = monitoring([1], { isFull: true });
    log.lastIndex = log.durableIndex + defaultLimits.keptDeletesMax;
    expect(accepted()).toEqual([false, false]);
    log.lastIndex--;
    expect(accepted()).toEqual([false, true]);
    context.commitIndex = log.durableIndex;
    expect(accepted()).toEqual([false, false]);
  });

  test("limits the size of the buffered deletes until the disk has space again", () => {
    const { log, monitor } = monitoring([1], { isFull: true });
    const bytes = 1024;
    const fill = () => {
      let count = 0;
      for (; count < 40_000 && monitor.refuse(DELETE, bytes) === null; count++) {
        monitor.onAccepted(bytes);
      }
      return count;
    };
    expect(fill()).toBe(BUFFERED_DELETE_BYTES_MAX / bytes);
    monitor.checkSpace();
    expect(fill()).toBe(0);
    log.isFull = false;
    monitor.checkSpace();
    log.isFull = true;
    expect(fill()).toBe(BUFFERED_DELETE_BYTES_MAX / bytes);
  });

  test("checks at the start and every second, and leaves no timer when it stops", () => {
    const { calls, clock, log, monitor } = monitoring([], { hasFreeSpace: false });
    monitor.start();
    expect(calls.splice(0)).toEqual(["disk.filled"]);
    clock.advance(1000);
    log.hasFreeSpace = true;
    clock.advance(1000);
    expect(calls).toEqual(["mark", "reserve", "mark", "disk.freed"]);
    monitor.syncs.startSample();
    monitor.stop();
    expect(clock.pending).toBe(0);
  });
});
