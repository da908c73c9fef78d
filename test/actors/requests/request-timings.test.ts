import { expect, test } from "bun:test";
import { SLOW_LOG_INTERVAL_MS } from "../../../src/actors/requests/request-timings";
import type { CommandResult } from "../../../src/model/command";
import { SLOW_REQUEST_MS } from "../../../src/model/limits";
import { logIndex, nodeId } from "../../../src/model/types";
import { TERM, writing } from "../writing-world";

const APPLIED = { kind: "set" } as CommandResult;

function leading() {
  const { proposals, submit, world } = writing();
  const { clock, timings } = world;
  world.route = "here";
  let last = 0;
  /** Runs one write through its stages, which take the given times. */
  const write = ({ syncMs = 0, replicationMs = 0, applyMs = 0 }) => {
    const index = logIndex(++last);
    submit();
    clock.advance(syncMs);
    timings.onDurable(index);
    clock.advance(replicationMs);
    timings.onCommitted(index);
    clock.advance(applyMs);
    proposals.onEntryApplied({ index, term: TERM }, APPLIED);
  };
  return { proposals, submit, world, write };
}

test("logs a slow write with the time of each stage, and measures its commit", () => {
  const { world, write } = leading();
  write({ syncMs: 300, replicationMs: 200, applyMs: 100 });
  const times = { total_ms: 600, queue_ms: 0, sync_ms: 300, replication_ms: 200, apply_ms: 100 };
  expect(world.logged).toEqual([{ message: "slow write", result: "ok", ...times, suppressed: 0 }]);
  expect(
    world.timings.commits
      .samples()
      .slice(-2)
      .map(({ value }) => value),
  ).toEqual([0.5, 1]);
});

test("logs no fast write, and counts the slow ones that the rate limit suppresses", () => {
  const { world, write } = leading();
  write({ syncMs: SLOW_REQUEST_MS - 1 });
  expect(world.logged).toEqual([]);
  for (let count = 0; count < 3; count++) write({ syncMs: SLOW_REQUEST_MS });
  world.clock.advance(SLOW_LOG_INTERVAL_MS);
  write({ syncMs: SLOW_REQUEST_MS });
  expect(world.logged.map(({ suppressed }) => suppressed)).toEqual([0, 2]);
});

test("a write without a leader waits in the queue, and counts as a failed proposal", () => {
  const { proposals, submit, world } = writing();
  submit({ timeoutMs: 1_000 });
  world.clock.advance(1_000);
  expect(world.logged).toMatchObject([{ result: "no_leader", queue_ms: 1_000, sync_ms: 0 }]);
  expect(proposals.failures).toBe(1);
});

test("a follower logs how long it waited for the leader", () => {
  const { submit, world } = writing();
  world.route = nodeId(2);
  submit();
  world.clock.advance(700);
  world.response({ type: "proposed", result: APPLIED });
  expect(world.logged).toMatchObject([{ total_ms: 700, queue_ms: 0, leader_ms: 700 }]);
});
