import { expect, test } from "bun:test";
import { Deadlines } from "../../../src/actors/runtime/deadlines";
import { LevelWaiters } from "../../../src/actors/state/level-waiters";
import { timedOut } from "../../../src/model/errors";
import { LEVEL_MIN } from "../../../src/model/levels";
import { FakeClock } from "../../support/fake-clock";
import { describeResult } from "../waiting-world";

const NEXT_LEVEL = LEVEL_MIN + 1;

/** A node at level 0 that has caught up, with one request that waits a second for a level. */
function waiting(level = NEXT_LEVEL, catchUp = (_, done) => done(null)) {
  const clock = new FakeClock();
  const projection = { level: 0 };
  const oldMembers = [];
  const waiters = new LevelWaiters({
    clock,
    deadlines: new Deadlines(clock),
    projection,
    reader: { catchUp },
    levels: { heldBackBy: () => oldMembers, heldManuallyBy: () => [] },
  });
  const ends = [];
  waiters.wait(level, 1000, (end) => ends.push(describeResult(end)));
  return { clock, ends, oldMembers, projection, waiters };
}

test("a request continues with its remaining time as soon as the level is applied", () => {
  const { clock, ends, projection, waiters } = waiting();
  clock.advance(300);
  waiters.onApplied();
  expect(ends).toEqual([]);
  projection.level = NEXT_LEVEL;
  waiters.onApplied();
  expect(ends).toEqual([700]);
  clock.advance(2000);
  expect(ends).toEqual([700]);
});

test("a request is rejected as soon as a member turns out to be too old", () => {
  const { ends, oldMembers, waiters } = waiting();
  oldMembers.push(2);
  waiters.onPeerHello();
  expect(ends).toEqual(["not_enabled, not_applied"]);
});

test("a request for the lowest level keeps waiting, although a member is absent", () => {
  const { ends, oldMembers, projection, waiters } = waiting(LEVEL_MIN);
  oldMembers.push(2);
  waiters.onPeerHello();
  projection.level = LEVEL_MIN;
  waiters.onApplied();
  expect(ends).toEqual([1000]);
});

test("a request continues when a replay reaches the level, before the node has caught up", () => {
  const reads = [];
  const { ends, oldMembers, projection, waiters } = waiting(NEXT_LEVEL, (_, end) =>
    reads.push(end),
  );
  oldMembers.push(2);
  waiters.onPeerHello();
  projection.level = NEXT_LEVEL;
  waiters.onApplied();
  reads[0](timedOut("slow", null));
  expect(ends).toEqual([1000]);
});

test("a request is rejected at its timeout", () => {
  const { clock, ends } = waiting();
  clock.advance(1020);
  expect(ends).toEqual(["not_enabled, not_applied"]);
});

test("a request is rejected once when the node stops", () => {
  const { clock, ends, waiters } = waiting();
  waiters.stop();
  clock.advance(2000);
  expect(ends).toEqual(["shutting_down, not_applied"]);
});

test.each([
  ["at its level continues without catching up", NEXT_LEVEL, null, [], 1000],
  ["fails if it cannot catch up", 0, timedOut("slow", null), [], "timeout, not_applied"],
  ["fails at once during a manual upgrade", 0, null, [2], "not_enabled, not_applied"],
])("a request %s, and ends once", (_, level, error, manual, end) => {
  const clock = new FakeClock();
  const waiters = new LevelWaiters({
    clock,
    deadlines: new Deadlines(clock),
    projection: { level },
    reader: { catchUp: (_, done) => done(level === 0 ? error : timedOut("unexpected", null)) },
    levels: { heldBackBy: () => [], heldManuallyBy: () => manual },
  });
  const ends = [];
  waiters.wait(NEXT_LEVEL, 1000, (result) => ends.push(describeResult(result)));
  expect(ends).toEqual([end]);
  waiters.onPeerHello();
  clock.advance(2000);
  waiters.stop();
  expect(ends).toEqual([end]);
});
