/** What the queues view reads and changes, on a simulated node. */
import { expect, test } from "bun:test";
import { findJob } from "../../../src/client/overview/job-rows";
import { readJobRows, readPreviews } from "../../../src/ui/dashboard/live/job-reads";
import { jobActions } from "../../../src/ui/dashboard/view/queue-actions";
import { startStage } from "../../client/queue/queue-stage";

const HOUR_MS = 3_600_000;
const READY = { name: "q", state: "ready" } as const;
const many = <Job>(length: number, job: Job) => Array.from({ length }, () => job);

test("finds a retrying job after more than a page of delayed ones", () => {
  using stage = startStage();
  const { client, cluster, queue, settle } = stage;
  settle(queue.addMany(many(1_100, { value: 0, delayMs: HOUR_MS })));
  settle(queue.add(1, { id: "failing" }));
  const options = { retryDelayMs: () => 2 * HOUR_MS, onEvent: () => {} };
  const worker = settle(queue.work(() => Promise.reject(new Error("no")), options));
  cluster.run(500);
  settle(worker.close());
  expect(settle(readJobRows(client, { name: "q", state: "retrying" }, undefined))).toMatchObject({
    jobs: [{ id: "failing", error: "no" }],
    nextCursor: null,
  });
});

test("reads each preview once, and stops at large values", () => {
  using stage = startStage();
  const { client, queue, requests, settle } = stage;
  settle(queue.addMany([...many(5, { value: 1 }), ...many(6, { value: "x".repeat(70_000) })]));
  const { jobs } = settle(readJobRows(client, READY, undefined));
  const previews = settle(readPreviews(client, "q", jobs, new Map()));
  expect([jobs.length, previews.size]).toEqual([11, 9]);
  requests.length = 0;
  expect(settle(readPreviews(client, "q", jobs, previews))).toEqual(previews);
  expect(requests).toEqual([]);
});

test("a preview never shows the value of a later job with the same ID", () => {
  using stage = startStage();
  const { client, queue, settle } = stage;
  settle(queue.add("old", { id: "a" }));
  const { jobs } = settle(readJobRows(client, READY, undefined));
  settle(queue.cancel("a"));
  settle(queue.add("new", { id: "a" }));
  expect(settle(readPreviews(client, "q", jobs, new Map())).size).toBe(0);
});

test("a search returns the job, then its kept result, and null for another ID", () => {
  using stage = startStage();
  const { client, cluster, queue, settle } = stage;
  settle(queue.add(1, { id: "a" }));
  expect(settle(findJob(client, "q", "a"))).toMatchObject({ state: "ready", value: 1 });
  const worker = settle(queue.work(() => "sent", { keepMs: HOUR_MS }));
  cluster.run(500);
  settle(worker.close());
  expect(settle(findJob(client, "q", "a"))).toMatchObject({ state: "completed", result: "sent" });
  expect(settle(findJob(client, "q", "b"))).toBeNull();
});

test.each(["delayed", "dead"] as const)("actions on a %s job spare its successor", (state) => {
  using stage = startStage();
  const { client, cluster, queue, settle } = stage;
  const options = { maxAttempts: 1, onEvent: () => {} };
  settle(queue.work(() => Promise.reject(new Error("no")), options));
  const add = () => {
    settle(queue.cancel("a"));
    settle(queue.add(1, { id: "a", delayMs: state === "dead" ? 0 : HOUR_MS }));
    cluster.run(500);
    return settle(readJobRows(client, { name: "q", state }, undefined)).jobs[0];
  };
  const actions = jobActions("q", add());
  const successor = add();
  const messages = actions.map(({ run }) => settle(run((name) => client.queue(name), {})));
  expect(messages).toEqual(many(2, expect.stringContaining("Nothing was changed")));
  expect(settle(queue.get("a"))).toEqual({ ...successor, value: 1 });
});
