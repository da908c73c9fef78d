/** The slow cases of `shared-adds.test.ts`. */

import { expect, test } from "bun:test";
import type { Intercept } from "./queue-stage";
import { range, setUp } from "./shared-adds-setup";

test("a burst shares transactions, and its jobs keep their IDs and their order", () => {
  using stage = setUp();
  const results = stage.burst(stage.spawn().queue, 100);
  expect(stage.sharedCount()).toBe(2);
  expect(results.every(({ added }) => added)).toBe(true);
  const jobs = stage.all(results.map(({ id }) => stage.queue.get(id)));
  expect(jobs.map(({ value }) => value)).toEqual(range(100));
  expect(stage.drain()).toEqual(range(100));
});

test("a taken ID does not change the order of a burst", () => {
  using stage = setUp();
  stage.settle(stage.queue.add("taken", { id: "3", delayMs: 1e6 }));
  const runs: unknown[] = [];
  stage.settle(stage.queue.work(({ value }) => void runs.push(value)));
  const intercept: Intercept = (_, send) => send().finally(() => producer.host.sleep(5));
  const producer = stage.spawn({ batching: true, intercept });
  stage.settle(producer.queue.counts());
  stage.all(range(100).map((at) => producer.queue.add(at, at === 3 ? { id: "3" } : {})));
  stage.until(() => runs.length === 99);
  expect(runs).toEqual(range(100).filter((at) => at !== 3));
});
