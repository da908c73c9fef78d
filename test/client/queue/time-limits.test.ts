/** A handler that hangs loses its slot at its time limit, or soon after a cancel. */
import { expect, test } from "bun:test";
import { CANCELED_HANDLER_MS_MAX } from "../../../src/client/queue/job-runner";
import { startStage } from "./queue-stage";

/** Starts a worker whose handlers return only when the test resolves them. */
function setUp(options = {}) {
  const stage = startStage();
  const runs: { job; signal: AbortSignal; resolve; reject }[] = [];
  const events: string[] = [];
  const { host, queue } = stage.spawn();
  const handler = (job, signal) =>
    new Promise((resolve, reject) => runs.push({ job, signal, resolve, reject }));
  const onEvent = ({ source, type }) => source === "job" && events.push(type);
  const ids = stage.add(2).map(({ id }) => id);
  const worker = stage.settle(queue.work(handler, { onEvent, backoffMs: 60_000, ...options }));
  stage.until(() => runs.length > 0);
  const get = (at: number) => stage.settle(stage.queue.get(ids[at]));
  return { ...stage, events, get, host, ids, runs, worker };
}

test("at its limit, an attempt fails, its signal is aborted, and the next job starts", () => {
  using stage = setUp({ timeLimitMs: 1000 });
  stage.cluster.run(990);
  expect([stage.runs.length, stage.runs[0].signal.aborted]).toEqual([1, false]);
  stage.cluster.run(100);
  expect(stage.runs[0].signal.reason.name).toBe("TimeoutError");
  expect(stage.events).toEqual(["started", "failed", "started"]);
  expect(stage.get(0)).toMatchObject({
    state: "delayed",
    attempts: 1,
    name: "TimeoutError",
    error: "the job exceeded its time limit of 1000 ms",
  });
});

test.each(["resolve", "reject"])("a late %s does not end the job's next attempt", (settle) => {
  const errors: unknown[] = [];
  const retryDelayMs = (error) => errors.push(error.name) && 0;
  using stage = setUp({ timeLimitMs: 1000, concurrency: 2, retryDelayMs });
  stage.until(() => stage.runs.length === 4);
  stage.runs[0][settle](Error("late"));
  stage.cluster.run(100);
  expect(stage.get(0)).toMatchObject({ state: "active", attempts: 2 });
  expect([stage.worker.active, errors]).toEqual([2, ["TimeoutError", "TimeoutError"]]);
});

test("a job that returns in time is completed, and its signal stays unaborted", () => {
  using stage = setUp({ timeLimitMs: 1000 });
  stage.runs[0].resolve();
  stage.cluster.run(1500);
  expect([stage.get(0), stage.runs[0].signal.aborted]).toEqual([null, false]);
});

test("the limit overrides a postponement, and the last attempt leaves a dead letter", () => {
  using stage = setUp({ timeLimitMs: 1000, maxAttempts: 1 });
  stage.runs[0].job.postpone({ delayMs: 1 });
  stage.cluster.run(1100);
  expect(stage.get(0)).toMatchObject({ state: "dead", name: "TimeoutError" });
});

test("the limit ends the wait of close", () => {
  using stage = setUp({ timeLimitMs: 1000 });
  stage.settle(stage.worker.close());
  expect([stage.get(0).state, stage.get(1).state]).toEqual(["delayed", "ready"]);
});

test("a closed worker leaves no timer for the handlers that it has released", () => {
  const errors: unknown[] = [];
  using stage = setUp({ timeLimitMs: 5000, retryDelayMs: (error) => void errors.push(error) });
  stage.settle(stage.worker.close({ timeoutMs: 0 }));
  stage.cluster.run(6000);
  expect([errors, stage.get(0).attempts]).toEqual([[], 0]);
  stage.settle(stage.worker.close());
});

test("the limit also frees the slot of a handler whose lease is lost", () => {
  using stage = setUp({ timeLimitMs: 5000 });
  const { items } = stage.settle(stage.client.leases.list());
  stage.settle(stage.client.leases.revoke(items[0].lease));
  stage.cluster.run(4500);
  expect([stage.runs.length, stage.runs[0].signal.aborted]).toEqual([1, true]);
  stage.until(() => stage.runs.length === 2, 1000);
});

test("without a limit, a handler whose lease is lost keeps its slot", () => {
  using stage = setUp();
  const { items } = stage.settle(stage.client.leases.list());
  stage.settle(stage.client.leases.revoke(items[0].lease));
  stage.cluster.run(CANCELED_HANDLER_MS_MAX + 1000);
  expect([stage.runs.length, stage.runs[0].signal.aborted]).toEqual([1, true]);
});

test("a canceled handler that hangs loses its slot after 30 s", () => {
  using stage = setUp();
  stage.settle(stage.queue.cancel(stage.ids[0]));
  stage.cluster.run(CANCELED_HANDLER_MS_MAX - 500);
  expect([stage.events, stage.get(1).state]).toEqual([["started", "abandoned"], "ready"]);
  stage.cluster.run(1000);
  expect(stage.events).toEqual(["started", "abandoned", "started"]);
});

test("refuses a limit that a timer cannot keep, and points other names to timeLimitMs", () => {
  using stage = startStage();
  const work = (options) => () => stage.settle(stage.queue.work(() => {}, options));
  for (const timeLimitMs of [0, -1, Number.NaN, "5s", 25 * 86_400_000]) {
    expect(work({ timeLimitMs })).toThrow("timeLimitMs must be a number of milliseconds above 0");
  }
  expect(work({ timeout: 1 })).toThrow("pass timeLimitMs to work");
  expect(() => stage.settle(stage.queue.add(1, { timeLimitMs: 1 }))).toThrow("timeLimitMs to work");
});
