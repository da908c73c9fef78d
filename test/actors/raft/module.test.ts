import { expect, test } from "bun:test";
import { every } from "../../../src/actors/raft/module";
import { FakeClock } from "../../support/fake-clock";

test("every runs its work between start and stop, and a second start adds no timer", () => {
  const clock = new FakeClock();
  let runs = 0;
  const interval = every(clock, 100, () => runs++);
  clock.advance(500);
  interval.start();
  interval.start();
  clock.advance(350);
  interval.stop();
  expect([runs, clock.pending]).toEqual([3, 0]);
});

test("every leaves no timer when the work stops it, and one when the work restarts it", () => {
  const clock = new FakeClock();
  const stopped = every(clock, 100, () => stopped.stop());
  const restarted = every(clock, 100, () => {
    restarted.stop();
    restarted.start();
  });
  stopped.start();
  clock.advance(150);
  expect(clock.pending).toBe(0);
  restarted.start();
  clock.advance(350);
  expect(clock.pending).toBe(1);
});

test("every computes a variable delay after each run", () => {
  const clock = new FakeClock();
  const startMs = clock.nowMs();
  const runsMs = [];
  const delayMs = () => 10 * (runsMs.length + 1);
  every(clock, delayMs, () => runsMs.push(clock.nowMs() - startMs)).start();
  clock.advance(65);
  expect(runsMs).toEqual([10, 30, 60]);
});
