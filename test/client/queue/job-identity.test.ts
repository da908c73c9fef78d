/** A job keeps its place, its priority and its own result, and its ID reveals no other. */
import { expect, test } from "bun:test";
import { type Intercept, isAdd, startStage } from "./queue-stage";

const HOUR = 3_600_000;
const jobs = (length: number, options = {}) =>
  Array.from({ length }, (_, value) => ({ id: `j${value}`, value, ...options }));

/** Loses the requests with jobs from the `from`th on. */
function losing(from: number) {
  let count = 0;
  const intercept: Intercept = (body) =>
    isAdd(body) && ++count >= from ? Promise.reject(TypeError("hang up")) : null;
  return { intercept };
}
const keyOf = (call: Promise<unknown>) => call.catch((error) => error.facts.idempotencyKey);

test("the random IDs of one call share no part with each other or with its seed", () => {
  using stage = startStage();
  const { queue, settle, spawn } = stage;
  const all = jobs(20, { id: undefined });
  const producer = spawn({ hasRandomIds: true, ...losing(1) }).queue;
  const idempotencyKey = settle(keyOf(producer.addMany(all, { timeoutMs: 500 })));
  const ids = settle(queue.addMany(all, { idempotencyKey })).map(({ id }) => id);
  for (const id of ids) expect(id).toMatch(/^[0-9a-f]{32}$/);
  const parts = [...ids, idempotencyKey.split("@")[2]].flatMap((id) => id.match(/.{8}/g));
  expect(new Set(parts).size).toBe(21 * 4);
});

test("a repeat refuses a key that was cut or changed, or belongs to other jobs", () => {
  using stage = startStage();
  const { client, queue, settle, spawn } = stage;
  const all = jobs(200);
  const key = settle(keyOf(spawn(losing(2)).queue.addMany(all, { timeoutMs: 500 })));
  const repeat = (idempotencyKey: string, given = all, target = queue) =>
    settle(target.addMany(given, { idempotencyKey }).catch(({ code }) => code));
  expect(repeat(key.slice(0, -1))).toBe("invalid_request");
  expect([
    repeat(key.replace("128a", "199a")),
    repeat(key, all.with(0, { id: "j0", value: -1 })),
    repeat(key, all.with(0, { id: "other", value: 0 })),
    repeat(key, all, client.queue("other")),
  ]).toEqual(Array(4).fill("idempotency_mismatch"));
  expect(settle(queue.counts()).ready).toBe(128);
  expect(repeat(key).length).toBe(200);
  expect(settle(queue.counts()).ready).toBe(200);
});

test.each(["add", "addMany", "transact", "repeat"])("%s drops an earlier job's result", (way) => {
  using stage = startStage();
  const { client, queue, settle, spawn } = stage;
  const run = (keepMs: number) => {
    const worker = settle(queue.work(() => "first", { keepMs }));
    settle(queue.result("j1"));
    settle(worker.close());
  };
  settle(queue.add(1, { id: "j1" }));
  run(HOUR);
  expect(settle(queue.add(1, { id: "j1", once: true })).added).toBe(false);
  if (way === "add") settle(queue.add(1, { id: "j1" }));
  if (way === "addMany") settle(queue.addMany(jobs(3)));
  if (way === "transact") settle(client.transact((tx) => tx.queue("q").add(1, { id: "j1" })));
  if (way === "repeat") {
    const failed = spawn(losing(1)).queue.add(1, { id: "j1", timeoutMs: 500 });
    settle(queue.add(1, { id: "j1", idempotencyKey: settle(keyOf(failed)) }));
  }
  expect(settle(queue.get("j1")).state).toBe("ready");
  run(0);
  expect(settle(queue.result("j1"))).toBeNull();
});

test("a promotion does not set back a job that is ready or due", () => {
  using stage = startStage();
  const { cluster, queue, settle } = stage;
  settle(queue.add(0, { id: "ready" }));
  settle(queue.add(0, { id: "due", delayMs: 10 }));
  cluster.run(100);
  settle(queue.add(0, { id: "last" }));
  for (const id of ["due", "ready"]) {
    expect(settle(queue.reschedule(id, { delayMs: 0 }))).toBe(true);
  }
  expect(settle(queue.page()).items.map(({ id }) => id)).toEqual(["ready", "due", "last"]);
});

test("a job keeps its priority while it runs, and when its worker dies", () => {
  using stage = startStage();
  const { client, cluster, queue, settle } = stage;
  settle(queue.addMany([0, 4, 9].map((priority) => ({ value: 0, priority }))));
  const options = { concurrency: 3, backoffMs: HOUR, onEvent() {} };
  const priorities = (state) =>
    settle(queue.page({ state })).items.map(({ priority = 0 }) => priority);
  settle(queue.work(() => new Promise(() => {}), options));
  cluster.run(500);
  expect(priorities("active").sort()).toEqual([0, 4, 9]);
  settle(client.delete(`q/workers/${settle(queue.status()).workers[0].id}`));
  settle(queue.work(() => {}, options));
  cluster.run(5000);
  expect(priorities("retrying").sort()).toEqual([0, 4, 9]);
});

test.each([0, 12_000, "released"])("a job is found without reading the backlog (%p)", (delayMs) => {
  const requestsWith = (length: number) => {
    using stage = startStage();
    const { client, cluster, queue, requests, settle, spawn, until } = stage;
    settle(queue.add(0, { id: "a", priority: delayMs === "released" ? 5 : 0 }));
    const { promise, resolve } = Promise.withResolvers();
    const worker = settle(queue.work((job) => promise.then(() => job.postpone({ delayMs }))));
    cluster.run(200);
    settle(queue.pause());
    settle(queue.addMany(jobs(length, { delayMs: delayMs === 12_000 ? 1 : 0 })));
    if (delayMs !== "released") resolve();
    cluster.run(13_000);
    settle(worker.close({ timeoutMs: 100 }));
    requests.length = 0;
    expect(settle(spawn().queue.get("a")).state).toBe(delayMs === 12_000 ? "delayed" : "ready");
    const count = requests.length;
    let hasRun = false;
    settle(queue.resume());
    const last = settle(queue.work(({ id }) => (hasRun ||= id === "a"), { concurrency: 32 }));
    until(() => hasRun);
    cluster.run(500);
    settle(last.close());
    expect(settle(client.count("q/"))).toBe(0);
    return count;
  };
  expect(requestsWith(200)).toBe(requestsWith(1));
});
