/** What operators and producers see of jobs, and what that costs. */
import { expect, test } from "bun:test";
import type { ActiveJob, ActiveJobHandler } from "../../../src/client";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import { hangUp, type Intercept, isClaim, refusal, startStage } from "./queue-stage";

const range = (length: number) => Array.from({ length }, (_, at) => at);
const jobs = (length: number, options = {}) =>
  range(length).map((value) => ({ id: `j${value}`, value, ...options }));
const ids = (items: readonly { id: string }[]) => items.map(({ id }) => id);
const fail = () => Promise.reject(Error("down"));
const HOUR = 3_600_000;

test("an ordinary job needs no side keys, and takes three requests", () => {
  using stage = startStage();
  const { client, cluster, requests, settle, spawn } = stage;
  const { queue } = spawn();
  const stored = () =>
    settle(client.page({ prefix: "q/" }))
      .items.filter(({ key }) => key.endsWith("/a"))
      .map(({ key, value }) => [key.replace(/\d{24}/, "POSITION").replace(/\w{32}/, "W"), value]);
  settle(queue.add(1, { id: "a" }));
  expect(requests.length).toBe(1);
  expect(stored()).toEqual([
    ["q/jobs/a", 1],
    ["q/ready/POSITION/a", { attempts: 0 }],
  ]);
  const { promise, resolve } = Promise.withResolvers();
  settle(spawn({ hasRandomIds: true }).queue.work(() => promise));
  cluster.run(1000);
  expect(stored()).toEqual([
    ["q/active/W/a", { attempts: 1 }],
    ["q/jobs/a", 1],
  ]);
  resolve("a result");
  cluster.run(1000);
  requests.length = 0;
  settle(queue.add(1, { id: "a" }));
  cluster.run(10_000);
  // The addition, the claim and the completion.
  expect([requests.length, stored()]).toEqual([3, []]);
});

test("a handler still takes a job that a unit test has built", () => {
  const handler: ActiveJobHandler<number> = ({ value }) => value;
  const job: ActiveJob<number> = {
    id: "a",
    value: 1,
    attempt: 1,
    token: 1,
    claim: [],
    postpone() {},
  };
  expect(handler(job, new AbortController().signal)).toBe(1);
});

test("a page continues after its last job, and omits jobs that have gone since", () => {
  using stage = startStage();
  const { queue, settle } = stage;
  settle(queue.addMany(jobs(5)));
  const first = settle(queue.page({ limit: 2 }));
  settle(queue.cancel("j2"));
  const second = settle(queue.page({ limit: 3, cursor: first.next_cursor }));
  expect([ids(first.items), ids(second.items)]).toEqual([
    ["j0", "j1"],
    ["j3", "j4"],
  ]);
  expect(second.next_cursor).toBeNull();
  expect(() => settle(queue.page({ state: "failed" }))).toThrow("state must be");
  expect(() => settle(queue.page({ limit: 0 }))).toThrow("limit must be");
});

test("a loop that moves each listed job to the end sees each once, and leaves no key", () => {
  using stage = startStage();
  const { client, cluster, queue, settle } = stage;
  settle(queue.addMany(jobs(120, { delayMs: HOUR })));
  const moved: string[] = [];
  const moveAll = async () => {
    for await (const { id } of queue.list({ state: "delayed" })) {
      if (await queue.reschedule(id, { delayMs: 2 * HOUR })) moved.push(id);
    }
  };
  settle(moveAll());
  expect(moved).toEqual(ids(jobs(120)));
  for (const id of moved) settle(queue.reschedule(id, { delayMs: 0 }));
  const worker = settle(queue.work(() => {}, { concurrency: 8 }));
  cluster.run(2000);
  settle(worker.close());
  expect(settle(client.count("q/"))).toBe(0);
});

test("a page of retrying jobs skips the other delayed ones", () => {
  using stage = startStage();
  const { cluster, queue, settle } = stage;
  settle(queue.addMany([...range(20).map(() => ({ value: 0, delayMs: HOUR })), ...jobs(3)]));
  settle(queue.work(fail, { backoffMs: 2 * HOUR }));
  cluster.run(500);
  const first = settle(queue.page({ state: "retrying", limit: 2 }));
  const rest = settle(queue.page({ state: "retrying", limit: 2, cursor: first.next_cursor }));
  expect([first, rest].map(({ items }) => items.map(({ error }) => error))).toEqual([
    ["down", "down"],
    ["down"],
  ]);
});

test("an action with ifRevision spares a later job with the same ID", () => {
  using stage = startStage();
  const { cluster, queue, settle } = stage;
  settle(queue.add(1, { id: "a" }));
  const seen = { ifRevision: settle(queue.page()).items[0].revision };
  expect(settle(queue.cancel("a", seen))).toBe(true);
  settle(queue.add(2, { id: "a" }));
  expect(settle(queue.cancel("a", seen))).toBe(false);
  expect(settle(queue.reschedule("a", { delayMs: HOUR, ...seen }))).toBe(false);
  const worker = settle(queue.work(fail, { maxAttempts: 1, onEvent() {} }));
  cluster.run(200);
  settle(worker.close());
  expect(settle(queue.deadLetters.retry("a", seen))).toBe(false);
  expect(settle(queue.deadLetters.remove("a", seen))).toBe(false);
  const ifRevision = settle(queue.get("a")).revision;
  expect(settle(queue.deadLetters.retry("a", { ifRevision }))).toBe(true);
});

test("a result belongs to the awaited job, even if it expires at once or its ID is reused", () => {
  using stage = startStage();
  const { cluster, queue, settle, spawn } = stage;
  settle(queue.add(1, { id: "a", delayMs: 500 }));
  const awaited = spawn().queue.result("a");
  const onEvent = ({ type }) => type === "completed" && queue.add(2, { id: "a", delayMs: HOUR });
  settle(queue.work(({ value }) => value, { keepMs: 1, onEvent }));
  cluster.run(1000);
  expect(settle(awaited)).toMatchObject({ state: "completed", result: 1, attempts: 1 });
});

test.each(["cancel", "remove"])("%s also deletes the result of an earlier job", (action) => {
  using stage = startStage();
  const { queue, settle } = stage;
  const options = { keepMs: HOUR, maxAttempts: 1, onEvent() {} };
  settle(queue.work(({ value }) => value || fail(), options));
  for (const value of [1, 0]) {
    settle(queue.add(value, { id: "a" }));
    expect(settle(queue.result("a")).state).toBe(value ? "completed" : "dead");
  }
  settle(action === "cancel" ? queue.cancel("a") : queue.deadLetters.remove("a"));
  expect(settle(queue.result("a"))).toBeNull();
});

test("progress belongs to its attempt, and events report how long that took", () => {
  using stage = startStage();
  const { client, cluster, queue, settle, spawn } = stage;
  const { host, queue: own } = spawn();
  const events: unknown[] = [];
  const handler = async ({ attempt, progress }) => {
    if (attempt === 1) progress({ rows: 7 });
    await host.sleep(1000);
    if (attempt === 1) await fail();
  };
  const onEvent = ({ durationMs, source, type }) =>
    source === "job" && events.push([type, durationMs && Math.round(durationMs / 100)]);
  settle(own.work(handler, { backoffMs: 0, onEvent }));
  settle(queue.add(1, { id: "a" }));
  cluster.run(500);
  expect(settle(queue.get("a"))).toMatchObject({ progress: { rows: 7 } });
  cluster.run(1000);
  const second = settle(queue.get("a"));
  expect([second.attempts, second.progress]).toEqual([2, undefined]);
  cluster.run(1000);
  expect(events).toEqual([
    ["started", undefined],
    ["failed", 10],
    ["started", undefined],
    ["completed", 10],
  ]);
  expect(settle(client.count("q/delayed/~run/"))).toBe(0);
});

test("a retry policy that fails is reported, and the backoff applies", () => {
  using stage = startStage();
  const { cluster, queue, settle } = stage;
  const messages: string[] = [];
  const onEvent = ({ message, type }) => type === "listener_failed" && messages.push(message);
  settle(queue.work(fail, { backoffMs: HOUR, retryDelayMs: () => Number.NaN, onEvent }));
  settle(queue.add(1, { id: "a" }));
  cluster.run(500);
  expect(settle(queue.get("a"))).toMatchObject({ state: "delayed", error: "down" });
  expect(messages).toEqual([expect.stringContaining("retryDelayMs failed for the job a")]);
});

test("a job that is added during a slow handler overtakes those with a priority", () => {
  using stage = startStage();
  const { cluster, queue, settle, spawn } = stage;
  settle(queue.addMany(jobs(3, { priority: 9 })));
  const { host, queue: own } = spawn();
  const ran: string[] = [];
  settle(own.work(({ id }) => ran.push(id) && host.sleep(1000)));
  cluster.run(500);
  settle(queue.add(0, { id: "urgent" }));
  cluster.run(4000);
  expect(ran).toEqual(["j0", "urgent", "j1", "j2"]);
});

test("an urgent job does not wait until many due jobs have reached their priority", () => {
  using stage = startStage();
  const { client, cluster, queue, requests, settle, until } = stage;
  settle(queue.addMany(jobs(60, { priority: 9, delayMs: 10 })));
  cluster.run(100);
  settle(queue.add(0, { id: "urgent" }));
  const ran: string[] = [];
  const worker = settle(queue.work(({ id }) => ran.push(id)));
  until(() => ran.length > 0);
  expect(requests.filter(isClaim).length).toBeLessThan(3);
  until(() => ran.length === 61);
  expect(ran).toEqual(["urgent", ...ids(jobs(60))]);
  cluster.run(200);
  settle(worker.close());
  expect(settle(client.count("q/"))).toBe(0);
});

test("a worker waits for full disks instead of giving up a result", () => {
  using stage = startStage();
  const { cluster, queue, settle, spawn } = stage;
  let isFull = true;
  const intercept: Intercept = (body) =>
    isFull && body.includes('"result":42') ? refusal("out_of_space", 507) : null;
  settle(queue.add(1, { id: "a" }));
  settle(spawn({ intercept }).queue.work(() => 42, { keepMs: 600_000 }));
  cluster.run(5000);
  expect(settle(queue.counts())).toMatchObject({ active: 1 });
  isFull = false;
  expect(settle(queue.result("a"))).toMatchObject({ state: "completed", result: 42, attempts: 1 });
});

test("a resume does not overtake an earlier pause", () => {
  using stage = startStage();
  const { queue, settle } = stage;
  const [, , status] = settle(Promise.all([queue.pause(), queue.resume(), queue.status()]));
  expect([status.isPaused, settle(queue.status()).isPaused]).toEqual([false, false]);
});

test("a worker reports an outage once, with its queue and its endpoint", () => {
  using stage = startStage();
  const { cluster, settle, spawn } = stage;
  const { host, queue } = spawn();
  const messages: string[] = [];
  const onEvent = ({ message, source, type }) =>
    source === "worker" && type === "retrying" && messages.push(message);
  settle(queue.work(() => {}, { onEvent, ttlMs: 300_000 }));
  for (const count of [1, 2]) {
    cluster.run(20_000);
    host.cut(cluster.first, ["toClient"]);
    cluster.run(60_000);
    host.heal();
    expect(messages.length).toBe(count);
  }
  expect(messages[0]).toMatch(/the queue q has lost its connection to http:\/\/\S+, /);
});

test("transact names the jobs that exceed its limit", () => {
  using stage = startStage();
  const adding = stage.client.transact((tx) =>
    Promise.all(range(140).map((value) => tx.queue("q").add(value))),
  );
  expect(() => stage.settle(adding)).toThrow(
    "transact has 140 reads, but the node allows 128 (--max-txn-ops); it adds or changes 140 jobs",
  );
});

test("a namespace hides the side keys of its queue", () => {
  using stage = startStage();
  const { client, settle } = stage;
  const tenant = client.namespace("tenant/");
  const queue = tenant.queue("mail");
  settle(queue.work(() => 1, { keepMs: HOUR }));
  settle(queue.add(1, { id: "a" }));
  expect(settle(queue.result("a")).result).toBe(1);
  settle(queue.pause());
  expect([settle(tenant.page()).items, settle(client.count("tenant/mail/"))]).toEqual([[], 4]);
});

test("a listing by revision has the keys that were created then and not set since", () => {
  using stage = startStage();
  const { client, cluster, settle, spawn } = stage;
  const set = (...keys: string[]) =>
    settle(client.txn({ then: keys.map((key) => ({ set: key, value: 1 })) })).revision;
  set("a");
  const at = set("a", "b", "c", "d", "e");
  set("c", "f");
  settle(client.delete("d"));
  const { fetch } = spawn().host.surroundings;
  const list = (query: string) =>
    settle(fetch(`${endpointOf(cluster.first)}/v1/kv?${query}`, {}).then((one) => one.json()));
  const keys = (query = "") => list(`created_at=${at}${query}`).items.map(({ key }) => key);
  expect([keys(), keys("&reverse=true"), keys(`&revision=${at}`)]).toEqual([
    ["b", "e"],
    ["e", "b"],
    ["b", "c", "d", "e"],
  ]);
  for (const query of ["created_at=0", "created_at=x", "created_at=1&count=true"]) {
    expect(list(query).code).toBe("invalid_request");
  }
});

test("a worker whose claim has an unknown outcome still drains beyond the quota", () => {
  const limits = { quotaBytes: 400_000 };
  using stage = startStage(undefined, limits);
  const { cluster, queue, settle, spawn, until } = stage;
  settle(queue.addMany(jobs(40, { value: "x".repeat(4000) })));
  settle(queue.pause());
  let losses = 0;
  const intercept: Intercept = (body, send) =>
    isLowered && isClaim(body) && ++losses <= 3 ? send().then(hangUp) : null;
  let [isLowered, runs] = [false, 0];
  settle(
    spawn({ intercept, timeoutMs: 1000 }).queue.work(() => runs++, {
      ttlMs: 300_000,
      onEvent() {},
    }),
  );
  cluster.run(500);
  limits.quotaBytes = 100_000;
  cluster.act(() => cluster.first.kill());
  cluster.act(() => cluster.first.boot());
  cluster.run(5000);
  isLowered = true;
  settle(queue.resume());
  until(() => runs === 40);
  expect(losses).toBeGreaterThan(3);
});

test("a worker joins at a full quota without its host", () => {
  using stage = startStage();
  const intercept: Intercept = (body) =>
    body.includes("~worker/") ? refusal("out_of_space", 507) : null;
  stage.settle(stage.spawn({ intercept }).queue.work(() => {}));
  expect(stage.settle(stage.queue.status()).workers).toEqual([
    { id: expect.stringMatching(/ba15a001$/), active: 0, isAlive: true },
  ]);
});

test.each([
  [{ once: true }, 0, 24 * HOUR],
  [{ onceMs: 5000 }, HOUR, 5000],
])("%j refuses a completed ID to add and to transact (keepMs: %d)", (option, keepMs, markerMs) => {
  using stage = startStage();
  const { client, queue, settle } = stage;
  const options = { id: "a", ...option };
  settle(queue.add(1, options));
  settle(queue.work(() => {}, { keepMs }));
  settle(queue.result("a"));
  expect(settle(queue.add(1, options)).added).toBe(false);
  expect(settle(client.transact((tx) => tx.queue("q").add(1, options))).added).toBe(false);
  const marker = settle(client.get("q/delayed/~once/a"));
  expect(marker.expires_in_ms).toBeWithin(markerMs - 1000, markerMs + 1);
  expect(settle(queue.add(1, { id: "a" })).added).toBe(true);
});

test.each([
  [{ onceMs: 5 }, "needs an id"],
  [{ id: "a", onceMs: 0 }, "above 0"],
  [{ id: "a", onceMs: "1h" }, "milliseconds"],
  [{ id: "a", onceMs: 5, once: false }, "once: false"],
])("add rejects %j", (options, message) => {
  using stage = startStage();
  expect(() => stage.settle(stage.queue.add(1, options))).toThrow(message);
});

test("a wait for a result survives a restart, and ignores a later job with its ID", () => {
  using stage = startStage();
  const { cluster, queue, settle, spawn } = stage;
  const waiter = spawn();
  settle(queue.add(1, { id: "a" }));
  const awaited = waiter.queue.result("a");
  cluster.run(100);
  waiter.host.pause();
  cluster.act(() => cluster.first.kill());
  cluster.act(() => cluster.first.boot());
  cluster.run(5000);
  settle(queue.cancel("a"));
  settle(queue.add(2, { id: "a" }));
  waiter.host.resume();
  expect(settle(awaited)).toBeNull();
});

test("many waits for results share a few streams, which the node ends", () => {
  using stage = startStage();
  const { cluster, queue, requests, settle, spawn } = stage;
  settle(queue.addMany(jobs(30)));
  const waiter = spawn().queue;
  requests.length = 0;
  const waits = range(30).map((at) => {
    cluster.run(10);
    return waiter.result(`j${at}`);
  });
  cluster.run(100);
  expect(requests.every((body) => body.startsWith('{"subscriptions":'))).toBe(true);
  settle(queue.work(({ value }) => value, { keepMs: HOUR }));
  expect(settle(Promise.all(waits)).map(({ result }) => result)).toEqual(range(30));
});

test("every call reports not_enabled against a node of 0.14.0", () => {
  using stage = startStage();
  const respond = async (code: string, status: number) => {
    const response = await refusal(code, status);
    response.headers.set("x-balsa-supports", "level=6, max-txn-ops=128, max-request-bytes=4194304");
    return response;
  };
  const intercept: Intercept = (body, _, url) => {
    if (/\/v1\/(jobs|queues)/.test(url)) return respond("not_found", 404);
    return /"(add|work|job|\w+_job)":/.test(body) ? respond("invalid_request", 400) : null;
  };
  const { client, queue } = stage.spawn({ batching: true, intercept });
  const calls = [
    () => queue.add(1),
    () => Promise.all([queue.add(1), queue.add(2), queue.addMany(jobs(2))]),
    ...["get", "result", "cancel"].map((call) => () => queue[call]("a")),
    ...["page", "counts", "status", "pause"].map((call) => () => queue[call]()),
    () => queue.work(() => {}),
    () => client.transact((tx) => tx.queue("q").add(1)),
    () => client.txn({ then: [{ add_job: { queue: "q", value: 1 } }] }),
  ];
  const codes = calls.map((call) => stage.settle(call().catch(({ code }) => code)));
  expect(codes).toEqual(calls.map(() => "not_enabled"));
  const plain = client.txn({ then: [{ set: "cron_job", value: { last_job: 1 } }] });
  expect(stage.settle(plain.catch(({ code }) => code))).toBe("invalid_request");
  expect(stage.settle(stage.client.count("q/"))).toBe(0);
});
