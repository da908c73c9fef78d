/** What a queue's workers request from the cluster. */
import { expect, test } from "bun:test";
import { startStage } from "./queue-stage";

test("an idle worker sends nothing but renewals, even while a delayed job waits", () => {
  using stage = startStage();
  const { cluster, queue, requests, settle } = stage;
  settle(Promise.all([queue.add(1, { delayMs: 3_600_000 }), queue.work(() => {})]));
  cluster.run(1000);
  requests.length = 0;
  cluster.run(70_000);
  expect(requests).toEqual([]);
});

test.each([
  { workers: 1, concurrency: 1, requestsMax: 1.05 },
  { workers: 1, concurrency: 16, requestsMax: 0.08 },
  { workers: 8, concurrency: 1, requestsMax: 1.05 },
])(
  "a job takes few requests (workers: $workers, concurrency: $concurrency)",
  ({ concurrency, requestsMax, workers }) => {
    using stage = startStage();
    const { add, requests, spawn, until } = stage;
    add(216);
    let done = 0;
    for (let count = 0; count < workers; count++) {
      const { queue } = spawn();
      void queue.work(() => done++, { concurrency });
    }
    until(() => done >= 144);
    requests.length = 0;
    until(() => done >= 192);
    expect(requests.length / 48).toBeLessThan(requestsMax);
  },
);

test.each([
  { workers: 1, delayMs: 0 },
  { workers: 12, delayMs: 0 },
  { workers: 12, delayMs: 100 },
])("a job takes three entries with $workers idle workers (delay: $delayMs)", (row) => {
  using stage = startStage();
  const { client, cluster, queue, settle, spawn } = stage;
  const ran = new Set<number>();
  for (let worker = 0; worker < row.workers; worker++) {
    settle(spawn().queue.work(() => ran.add(worker), { ttlMs: 300_000 }));
  }
  cluster.run(200);
  const first = settle(client.set("mark", 1)).index;
  for (let job = 0; job < 8; job++) {
    settle(queue.add(job, { delayMs: row.delayMs }));
    cluster.run(250);
  }
  // The producer and the workers may each open a session.
  expect(settle(client.set("mark", 2)).index - first).toBeLessThan(3 * 8 + 4);
  expect(settle(client.count("q/jobs/"))).toBe(0);
  expect(ran.size).toBeGreaterThanOrEqual(Math.min(3, row.workers));
});

test("an idle worker takes a job at once beside busy ones", () => {
  using stage = startStage();
  const { cluster, queue, settle, spawn, until } = stage;
  let started = 0;
  const handler = () => new Promise(() => started++);
  for (let worker = 0; worker < 8; worker++) settle(spawn().queue.work(handler));
  cluster.run(200);
  for (let job = 1; job <= 8; job++) {
    settle(queue.add(job));
    until(() => started === job, 100);
  }
});

test("a worker that has drained a backlog notices later jobs", () => {
  using stage = startStage();
  const { add, cluster, settle, spawn, until } = stage;
  let done = 0;
  settle(spawn().queue.work(() => done++));
  cluster.run(100);
  add(40);
  until(() => done === 40);
  cluster.run(100);
  add(1);
  until(() => done === 41, 100);
});

test("a producer's clock does not affect its delays", () => {
  using stage = startStage();
  const { cluster, queue, settle, spawn } = stage;
  const seen: unknown[] = [];
  const producer = spawn({ skewMs: 5000 }).queue;
  settle(Promise.all([producer.add("delayed", { delayMs: 1000 }), producer.add("ready")]));
  settle(queue.work(({ value }) => seen.push(value)));
  cluster.run(900);
  expect(seen).toEqual(["ready"]);
  cluster.run(200);
  expect(seen).toEqual(["ready", "delayed"]);
});
