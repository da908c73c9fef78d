/** What the queues view reads and changes, on a simulated node. */

import { expect, test } from "bun:test";
import { findQueues } from "../../../src/client/overview/find-queues";
import { findJob } from "../../../src/client/overview/job-rows";
import { readJobRows, readPreviews, resolveJobId } from "../../../src/ui/dashboard/live/job-reads";
import { jobActions, pauseAction } from "../../../src/ui/dashboard/view/queue-actions";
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

test("a padded ID finds its job, and a job whose ID has padding stays reachable", () => {
  using stage = startStage();
  const { client, queue, settle } = stage;
  settle(queue.addMany(["a", "b", "b "].map((id) => ({ id, value: 1 }))));
  const resolved = [" a ", "b ", "b\\u0020", " none "].map((text) =>
    settle(resolveJobId(client, "q", text)),
  );
  expect(resolved).toEqual(["a", "b ", "b ", "none"]);
});

test("lists a queue while it has only kept results, also in a search", () => {
  using stage = startStage();
  const { client, cluster, queue, settle } = stage;
  settle(queue.add(1));
  const worker = settle(queue.work(() => "done", { keepMs: 5_000 }));
  cluster.run(500);
  settle(worker.close());
  const find = (search) =>
    settle(findQueues(client, { prefix: "", search })).items.map(({ name }) => name);
  expect([find(undefined), find(" Q "), find("x")]).toEqual([["q"], ["q"], []]);
  cluster.run(7_000);
  expect(find(undefined)).toEqual([]);
});

test("an error that was cut says so, and a retry promises the job's own priority", () => {
  using stage = startStage();
  const { client, cluster, queue, settle } = stage;
  settle(queue.add(1, { id: "a" }));
  const options = { retryDelayMs: () => HOUR_MS, onEvent: () => {} };
  const worker = settle(queue.work(() => Promise.reject(new Error("x".repeat(700))), options));
  cluster.run(500);
  settle(worker.close());
  const job = settle(findJob(client, "q", "a"));
  expect(job.error).toBe(`${"x".repeat(199)}…`);
  expect(jobActions("q", { ...job, state: "dead" })[0].description).toContain("its priority");
});

test("a pause that times out says that the queue may be paused", () => {
  using stage = startStage();
  const { client, cluster, queue, settle } = stage;
  const pause = pauseAction(settle(queue.status()));
  for (const node of cluster.nodes) node.pause();
  const failed = pause
    .run((name) => client.queue(name), { timeoutMs: 500 })
    .catch((error) => error);
  expect(settle(failed).facts.outcome).toBe("unknown");
});
