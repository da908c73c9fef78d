/** The order of priorities holds when the queue changes while a worker's request is on its way. */
import { expect, test } from "bun:test";
import type { Queue } from "../../../src/client";
import { type Intercept, isClaim, startStage } from "./queue-stage";

test("a claim that is on its way takes no new job before a more urgent one", () => {
  using stage = startStage();
  const add = (...jobs: [id: string, priority: number][]) =>
    stage.queue.addMany(jobs.map(([id, priority]) => ({ id, priority, value: 0 })));
  stage.settle(add(["first", 1], ["last", 9]));
  let adding: Promise<unknown> | undefined;
  const intercept: Intercept = (body, send) => {
    if (adding || !isClaim(body)) return null;
    adding = add(["urgent", 0], ["bulk", 1]);
    return adding.then(send);
  };
  const started: string[] = [];
  const { queue } = stage.spawn({ intercept });
  stage.settle(queue.work(({ id }) => started.push(id), { concurrency: 2 }));
  stage.until(() => started.length === 4);
  expect(started.filter((id) => id === "urgent" || id === "bulk")).toEqual(["urgent", "bulk"]);
});

/** Returns the order in which a worker claims the jobs, if `disturb` precedes its first claims. */
function claimOrder(
  priorities: readonly number[],
  disturb: (queue: Queue, send: () => Promise<Response>, count: number) => Promise<Response>,
): number[] {
  using stage = startStage();
  stage.settle(
    stage.queue.addMany(priorities.map((priority, at) => ({ id: `${at}`, priority, value: at }))),
  );
  let count = 0;
  const intercept: Intercept = (body, send) =>
    isClaim(body) && count < 4 ? disturb(stage.queue, send, count++) : null;
  const started: number[] = [];
  const { queue } = stage.spawn({ intercept });
  stage.settle(queue.work(({ id }) => started.push(Number(id))));
  stage.cluster.run(5000);
  expect(count).toBe(4);
  return started;
}

test("a claim that a pause refuses does not reorder the jobs", () => {
  const started = claimOrder(Array(20).fill(0), async (queue, send) => {
    await queue.pause();
    return send().finally(() => queue.resume());
  });
  expect(started).toEqual(Array.from({ length: 20 }, (_, at) => at));
});

test("a worker that has lost jobs to others still keeps the order of priorities", () => {
  const priorities = Array.from({ length: 10 }, (_, at) => at);
  const started = claimOrder(priorities, (queue, send, count) =>
    queue.cancel(`${2 * count}`).then(send),
  );
  expect(started).toEqual([1, 3, 5, 7, 8, 9]);
});

test.each([0, 200])("a retry after %d ms precedes jobs with a higher number", (backoffMs) => {
  using stage = startStage();
  const priorities = [7, 7, 7, 2];
  stage.settle(stage.queue.addMany(priorities.map((priority) => ({ priority, value: priority }))));
  const { host, queue } = stage.spawn();
  const started: unknown[] = [];
  const handler = ({ value }) =>
    started.push(value) === 1 ? Promise.reject(Error("down")) : host.sleep(1000);
  stage.settle(queue.work(handler, { backoffMs, onEvent() {} }));
  stage.until(() => started.length === 5);
  expect(started).toEqual(backoffMs === 0 ? [2, 2, 7, 7, 7] : [2, 7, 2, 7, 7]);
});

test.each([1, 3])("an urgent job that a handler adds gets the next of %d slots", (concurrency) => {
  using stage = startStage();
  stage.settle(stage.queue.addMany(Array(12).fill({ priority: 5, value: "bulk" })));
  const { queue } = stage.spawn();
  const started: string[] = [];
  let adding: Promise<unknown> | undefined;
  const handler = async ({ attempt, value }) => {
    started.push(`${value} ${attempt}`);
    adding ??= queue.add("urgent");
    await adding;
  };
  stage.settle(queue.work(handler, { concurrency }));
  stage.until(() => started.length === 13);
  expect(started).toEqual(Array(12).fill("bulk 1").toSpliced(concurrency, 0, "urgent 1"));
});

test("the jobs of one claim start in the order of their priorities", () => {
  using stage = startStage();
  stage.settle(stage.queue.addMany(Array(2).fill({ priority: 5, value: "bulk" })));
  let adding: Promise<unknown> | undefined;
  const intercept: Intercept = (body, send) => {
    if (adding || !isClaim(body)) return null;
    adding = stage.queue.add("urgent");
    return adding.then(send);
  };
  const started: unknown[] = [];
  const { queue } = stage.spawn({ intercept });
  stage.settle(queue.work(({ value }) => started.push(value), { concurrency: 3 }));
  stage.until(() => started.length === 3);
  expect(started).toEqual(["urgent", "bulk", "bulk"]);
});
