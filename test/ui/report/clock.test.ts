import { expect, test } from "bun:test";
import { alignTransitions, measureClock, STEP_MS_MIN } from "../../../src/ui/report/collect/clock";
import { transition } from "../../client/scripted-stream";

const sample = (sentMs: number, wall_ms: number, receivedMs: number) => ({
  time: { wall_ms, monotonic_ms: 0 },
  sentMs,
  receivedMs,
});

test("measures the offset with the shortest round trip", () => {
  const clock = measureClock(sample(0, 5_090, 100), sample(100, 5_105, 110));
  expect(clock).toMatchObject({ offset_ms: 5_000, uncertainty_ms: 6 });
});

test("does not apply an offset that the round trip could explain", () => {
  expect(measureClock(sample(0, 90, 100))).toMatchObject({ offset_ms: 0, uncertainty_ms: 91 });
});

test("corrects the records from before the clock was set, also those of an earlier run", () => {
  const start = { machine: "recovery", from: null };
  // The clock was a minute ahead until it was set at 30 s, and is now one second ahead.
  const journal = [
    transition(1, 1, 70_000, { ...start, monotonic_ms: 5 }),
    transition(1, 2, 71_000, { monotonic_ms: 1_005 }),
    transition(1, 3, 80_000, { ...start, monotonic_ms: 0 }),
    transition(1, 4, 41_000, { monotonic_ms: 20_000 }),
    transition(1, 5, 51_000 + STEP_MS_MIN - 1, { monotonic_ms: 30_000 }),
  ];
  const clock = { offset_ms: 1_000, anchor: { wall_ms: 61_000, monotonic_ms: 40_000 } };
  const times = alignTransitions(journal, clock).map(({ wall_ms }) => wall_ms);
  expect(times).toEqual([10_000, 11_000, 20_000, 40_000, 50_000 + STEP_MS_MIN - 1]);
});
