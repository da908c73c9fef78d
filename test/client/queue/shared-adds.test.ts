/** Concurrent calls of `add`: the writes that they share, their order and their repeats. */
import { expect, test } from "bun:test";
import { JsonText } from "../../../src/client";
import { hangUp, type Intercept, isAdd, refusal, startStage } from "./queue-stage";

const range = (length: number) => Array.from({ length }, (_, at) => at);
const jobCounts = (body: string) =>
  body
    .split("\n")
    .filter(isAdd)
    .map((line) => JSON.parse(line).jobs.length);
const isShared = (body: string) => jobCounts(body).some((count) => count > 1);
const onShared = (replace) => ({
  intercept: ((body, send) => (isShared(body) ? replace(send) : null)) as Intercept,
});

function setUp() {
  const stage = startStage();
  const { cluster, queue, requests, settle, spawn } = stage;
  /** Starts a process that has written enough to open a session. */
  const producer = (options = {}) => {
    const process = spawn({ batching: true, ...options });
    for (const at of range(20)) settle(process.client.set("key", at));
    return process;
  };
  /** Returns the result or the error of each call. */
  const all = (calls: Promise<unknown>[]) =>
    settle(Promise.all(calls.map((call) => call.catch((error) => error))));
  const burst = (target, count = 10, options = {}) =>
    all(range(count).map((value) => target.add(value, options)));
  /** Runs the waiting jobs, and returns their values. */
  const drain = () => {
    const runs: unknown[] = [];
    const worker = settle(queue.work(({ value }) => void runs.push(value), { concurrency: 32 }));
    cluster.run(3000);
    settle(worker.close());
    return runs;
  };
  /** Returns a function that repeats a failed call of a burst in a new process. */
  const repeater = (errors) => (value: number) =>
    spawn().queue.add(value, { idempotencyKey: errors[value].facts.idempotencyKey });
  const writes = () => requests.flatMap(jobCounts);
  return { ...stage, all, burst, drain, producer, repeater, writes };
}

test.each([true, false])("a burst shares writes and keeps its order (batching: %p)", (batching) => {
  using stage = setUp();
  const { queue } = stage.producer({ batching });
  const results = stage.all(range(300).map((at) => queue.add(at, at % 2 ? { id: `${at}` } : {})));
  expect(stage.writes()).toEqual([128, 128, 44]);
  expect(results.every(({ added }) => added)).toBe(true);
  const jobs = stage.all(results.map(({ id }) => stage.queue.get(id)));
  expect(jobs.map(({ value }) => value)).toEqual(range(300));
  expect(stage.drain()).toEqual(range(300));
});

test("without a session, the calls share one batch, and later ones share writes", () => {
  using stage = setUp();
  stage.burst(stage.spawn({ batching: true }).queue, 500);
  expect(jobCounts(stage.requests.find(isAdd))).toEqual(Array(128).fill(1));
  expect(stage.writes().at(-1)).toBe(500 - 3 * 128);
  expect(stage.drain()).toEqual(range(500));
});

test("the calls that are made during a write share the next one", () => {
  using stage = setUp();
  const { host, queue } = stage.producer();
  stage.cluster.first.disk.syncMsMin = 50;
  stage.all(range(10).map((at) => host.sleep(at).then(() => queue.add(at))));
  expect(stage.writes()).toEqual([1, 9]);
});

test("large jobs keep their order, in writes that a proxy accepts", () => {
  using stage = setUp();
  const { queue } = stage.producer();
  const values = range(40).map((at) => `${at}${"日".repeat(10_000)}`);
  stage.all(values.map((value) => queue.add(value)));
  expect(stage.writes()).toEqual([17, 17, 6]);
  expect(stage.drain()).toEqual(values);
});

test.each([
  ["a taken ID", (queue) => queue.add(1, { id: "taken" }), { added: false }],
  ["an ID of the same burst", (queue) => queue.add(1, { id: "3" }), { added: false }],
  ["an oversized job", (queue) => queue.add("x".repeat(2e6)), { code: "too_large" }],
  ["invalid JSON", (queue) => queue.add(new JsonText("1}]")), { code: "invalid_request" }],
  ["an abort", (queue) => queue.add(1, { signal: AbortSignal.abort() }), { code: "aborted" }],
])("%s fails no other call", (_, odd, expected) => {
  using stage = setUp();
  const { queue } = stage.producer();
  stage.settle(queue.add("first", { id: "taken" }));
  const add = (at: number) => (at === 10 ? odd(queue) : queue.add(at, { id: `${at}` }));
  expect(stage.all(range(21).map(add))[10]).toMatchObject(expected);
  expect(Math.max(...stage.writes())).toBeGreaterThanOrEqual(10);
  expect(stage.drain()).toEqual(["first", ...range(21).filter((at) => at !== 10)]);
});

test("a value that the schema rejects fails no other call", () => {
  using stage = setUp();
  const validate = (value) => (value === 4 ? { issues: [{ message: "no" }] } : { value });
  const queue = stage.producer().client.queue("q", { schema: { "~standard": { validate } } });
  expect(stage.burst(queue)[4]).toMatchObject({ code: "invalid_value" });
  expect([stage.writes(), stage.drain()]).toEqual([[9], range(10).toSpliced(4, 1)]);
});

test("a call does not join a write if it would overtake a call in between", () => {
  using stage = setUp();
  const { client, queue } = stage.producer();
  const results = stage.all([
    ...[queue.add(0), client.set("other", 1), queue.add(1), queue.counts()],
    ...[queue.add(2), queue.cancel("a"), queue.add(3, { id: "a" }), queue.get("a")],
  ]);
  expect([results[3].ready, results[5], results[7].value]).toEqual([2, false, 3]);
  expect([stage.writes(), stage.drain()]).toEqual([[2, 1, 1], range(4)]);
});

test("calls with another timeout or signal keep their own, and their order", () => {
  using stage = setUp();
  const { queue } = stage.producer();
  const options = [{}, { timeoutMs: 900 }, { signal: new AbortController().signal }];
  stage.all(range(12).map((at) => queue.add(at, options[(at >> 1) % 3])));
  expect(jobCounts(stage.requests.find(isAdd))).toEqual(Array(6).fill(2));
  expect(stage.drain()).toEqual(range(12));
});

test("a late call keeps its own timeout while it waits for an earlier one", () => {
  using stage = setUp();
  let isDown = true;
  const intercept: Intercept = (body) => (isDown && isAdd(body) ? hangUp() : null);
  const { host, queue } = stage.producer({ intercept, timeoutMs: 2000 });
  void host.sleep(2100).then(() => (isDown = false));
  const results = stage.all([0, 1, 1500].map((at) => host.sleep(at).then(() => queue.add(at))));
  expect(results.map(({ added }) => added === true)).toEqual([false, false, true]);
});

test("an add passes a slow one after half of its timeout, but not a call on its job", () => {
  using stage = setUp();
  const { host, queue } = stage.producer({
    batching: false,
    intercept: (body, send) => (body.includes("slow") ? host.sleep(900).then(send) : null),
  });
  const results = stage.all([
    queue.add("slow", { id: "a" }),
    queue.add("other", { timeoutMs: 500 }),
    queue.add("same", { id: "a", timeoutMs: 600 }),
  ]);
  expect(results).toMatchObject([{ added: true }, { added: true }, { code: "timeout" }]);
  expect(stage.drain()).toEqual(["other", "slow"]);
});

test("an add that passes other adds still follows the deletion of its queue", () => {
  using stage = setUp();
  const { client, host, queue } = stage.producer({
    batching: false,
    intercept: (body, send) => (body.includes("delete") ? host.sleep(600).then(send) : null),
  });
  stage.all([client.txn({ then: [{ delete_prefix: "q/" }] }), queue.add(1, { timeoutMs: 1000 })]);
  expect(stage.drain()).toEqual([1]);
});

test("an addMany of several writes keeps its turn, but delays no later add", () => {
  using stage = setUp();
  const { queue } = stage.producer();
  stage.cluster.first.disk.syncMsMin = 50;
  const bulk = range(300).map((value) => ({ value, priority: 5 }));
  const ended: string[] = [];
  const [, , , counts] = stage.all([
    queue.add("first", { priority: 5 }),
    queue.addMany(bulk).then(() => ended.push("bulk")),
    queue.add("urgent").then(() => ended.push("urgent")),
    queue.counts(),
  ]);
  expect([ended, counts.ready]).toEqual([["urgent", "bulk"], 302]);
  expect(stage.drain()).toEqual(["urgent", "first", ...range(300)]);
});

test("a lost line does not let the later ones overtake it", () => {
  using stage = setUp();
  let isLost = false;
  const intercept: Intercept = (body, send) => {
    if (isLost || !isAdd(body)) return null;
    isLost = true;
    return send(body.slice(body.indexOf("\n") + 1)).then(hangUp);
  };
  stage.burst(stage.producer({ intercept }).queue, 300);
  expect(stage.drain()).toEqual(range(300));
});

test.each([
  ["forbidden", 403],
  ["out_of_space", 507],
  ["too_large", 413],
])("each call sends its own write after %s", (code, status) => {
  using stage = setUp();
  const results = stage.burst(stage.producer(onShared(() => refusal(code, status))).queue);
  expect(results.every(({ added }) => added)).toBe(true);
  expect([stage.writes(), stage.drain()]).toEqual([[10, ...Array(10).fill(1)], range(10)]);
});

test("other processes repeat calls whose response was lost, after their queue was deleted", () => {
  using stage = setUp();
  stage.settle(stage.queue.add("taken", { id: "3" }));
  const { queue } = stage.producer(onShared((send) => send().then(hangUp)));
  const optionsOf = (at: number) => ({ timeoutMs: 500, ...(at % 2 === 1 && { id: `${at}` }) });
  const errors = stage.all(range(10).map((at) => queue.add(at, optionsOf(at))));
  expect(errors.map(({ facts }) => facts.outcome)).toEqual(Array(10).fill("unknown"));
  const ids = stage.settle(stage.queue.page()).items.map(({ id }) => id);
  stage.settle(stage.client.deletePrefix("q/"));
  const repeat = ({ facts: { idempotencyKey } }, at: number) =>
    stage.spawn().queue.add(at, { ...optionsOf(at), idempotencyKey });
  const expected = ids.slice(1).map((id) => ({ id, added: true }));
  expect(stage.all(errors.map(repeat))).toEqual(
    expected.toSpliced(3, 0, { id: "3", added: false }),
  );
  expect(stage.drain()).toEqual([]);
});

test("a repeat fences a shared write that arrives after it", () => {
  using stage = setUp();
  let sendLate: () => Promise<Response>;
  const postpone = (send) => {
    sendLate = send;
    return hangUp();
  };
  const errors = stage.burst(stage.producer(onShared(postpone)).queue, 10, { timeoutMs: 500 });
  const repeat = stage.repeater(errors);
  const [first, second] = stage.all([repeat(3), repeat(3)]);
  expect([first.added, second]).toEqual([true, first]);
  expect(stage.drain()).toEqual([3]);
  expect(stage.settle(sendLate()).ok).toBe(false);
  for (const _ of range(2)) stage.all(range(10).map(repeat));
  expect(stage.drain().toSorted()).toEqual(range(10).toSpliced(3, 1));
});

test("the receipt of a shared write is refused with another job or queue", () => {
  using stage = setUp();
  const errors = stage.burst(stage.producer(onShared(hangUp)).queue, 2, { timeoutMs: 500 });
  const key = { idempotencyKey: errors[0].facts.idempotencyKey };
  const refusals = stage.all([stage.queue.add(1, key), stage.client.queue("other").add(0, key)]);
  expect(refusals.map(({ code }) => code)).toEqual(Array(2).fill("idempotency_mismatch"));
});

test("a refused repeat of a shared write stays unknown", () => {
  using stage = setUp();
  const [{ facts }] = stage.burst(stage.producer(onShared(hangUp)).queue, 10, { timeoutMs: 500 });
  const intercept: Intercept = (body) => (isAdd(body) ? refusal("out_of_space", 507) : null);
  const key = { idempotencyKey: facts.idempotencyKey };
  const [error] = stage.all([stage.spawn({ intercept }).queue.add(0, key)]);
  expect(error.facts).toMatchObject({ outcome: "unknown", ...key });
});
