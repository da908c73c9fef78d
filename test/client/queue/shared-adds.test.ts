/** Concurrent calls of `add` that share a transaction. */

import { expect, mock, test } from "bun:test";
import { JsonText } from "../../../src/client";
import { BATCHED_BYTES_MAX } from "../../../src/client/model/limits";
import { SHARED_JOBS_MIN } from "../../../src/client/queue/shared-adds";
import { type Intercept, refusal, unannounced } from "./queue-stage";
import { isShared, range, setUp } from "./shared-adds-setup";

const hangUp = () => Promise.reject(TypeError("socket hang up"));

const onShared = (replace) => ({
  intercept: ((body, send) => (isShared(body) ? replace(send) : null)) as Intercept,
});

test.each([
  ["x", 2],
  ["日", 5],
])(
  "larger jobs of %p share transactions that fit a line of a stream",
  (character, transactions) => {
    using stage = setUp();
    const { queue } = stage.spawn({ batching: true });
    const values = range(70).map((at) => `${at}${character.repeat(1000)}`);
    stage.all(values.map((value) => queue.add(value)));
    const lines = stage.requests.flatMap((body) => body.split("\n")).filter(isShared);
    expect(lines.length).toBe(transactions);
    for (const line of lines) expect(Buffer.byteLength(line)).toBeLessThan(BATCHED_BYTES_MAX);
    expect(stage.drain().toSorted()).toEqual(values.toSorted());
  },
);

test("the few calls that do not fit in a shared transaction share a second one", () => {
  using stage = setUp();
  const { queue } = stage.spawn();
  const values = range(66);
  stage.all(values.map((value) => queue.add(value)));
  const lines = stage.requests.flatMap((body) => body.split("\n")).filter(isShared);
  expect(lines.map((line) => line.split('"q/jobs/').length - 1)).toEqual([63, 3]);
  expect(stage.drain()).toEqual(values);
});

test("a few calls leave no marker, and bursts leave one until it expires", () => {
  using stage = setUp();
  const { queue } = stage.spawn();
  stage.burst(queue, SHARED_JOBS_MIN - 1);
  expect(stage.markers()).toBe(0);
  for (const _ of range(3)) stage.burst(queue, SHARED_JOBS_MIN);
  const { items } = stage.settle(stage.client.page({ prefix: "q/delayed/~added/" }));
  expect(items).toHaveLength(1);
  expect(items[0].expires_in_ms).toBeWithin(14 * 60_000, 15 * 60_000 + 1);
});

test.each([
  ["a duplicate", (queue) => queue.add(1, { id: "taken" }), { added: false }],
  ["an oversized job", (queue) => queue.add("x".repeat(2e6)), { code: "too_large" }],
  ["invalid JSON", (queue) => queue.add(new JsonText("1}]")), { code: "invalid_request" }],
  ["an abort", (queue) => queue.add(1, { signal: AbortSignal.abort() }), { code: "aborted" }],
])("%s fails no other call", (_, odd, expected) => {
  using stage = setUp();
  const { queue } = stage.spawn();
  stage.settle(queue.add("first", { id: "taken" }));
  const results = stage.all(range(21).map((at) => (at === 10 ? odd(queue) : queue.add(at))));
  expect(results[10]).toMatchObject(expected);
  expect(stage.sharedCount()).toBeGreaterThan(0);
  expect(stage.drain()).toEqual(["first", ...range(21).filter((at) => at !== 10)]);
});

test("a shared transaction omits its results, and adds each job once", () => {
  using stage = setUp();
  const { queue } = stage.spawn({ batching: true });
  stage.settle(queue.counts());
  for (const _ of range(2)) expect(stage.burst(queue, 100).every(({ added }) => added)).toBe(true);
  const lines = stage.requests.flatMap((body) => body.split("\n")).filter(isShared);
  expect(lines).toHaveLength(4);
  expect(lines.filter((line) => line.includes("omit_results"))).toHaveLength(4);
  expect(stage.settle(stage.queue.counts()).ready).toBe(200);
});

test("calls with another queue, timeout or signal do not share", () => {
  using stage = setUp();
  const { client, queue } = stage.spawn(onShared(hangUp));
  const { signal } = new AbortController();
  const others = [
    () => client.namespace("n/").queue("q").add(1),
    () => queue.add(1, { timeoutMs: 900 }),
    () => queue.add(1, { signal }),
  ];
  for (const other of others) {
    const results = stage.all([...range(10).map((value) => queue.add(value)), other()]);
    expect(results.map(({ added }) => added === true)).toEqual(range(11).map((at) => at === 10));
  }
});

test.each([
  ["forbidden", 403],
  ["out_of_space", 507],
  ["too_large", 413],
])("each call sends its own transaction after %s", (code, status) => {
  using stage = setUp();
  const results = stage.burst(stage.spawn(onShared(() => refusal(code, status))).queue);
  expect([stage.sharedCount(), results.filter(({ added }) => added).length]).toEqual([1, 10]);
  expect(stage.drain()).toEqual(range(10));
});

test.each([2, 20])("respects a --max-txn-ops of %d, even if it is hidden", (txnOperationsMax) => {
  using stage = setUp({ txnOperationsMax, requestBytesMax: 1024 * 1024 });
  for (const { queue } of [stage.spawn(), stage.spawn({ intercept: unannounced })]) {
    for (const _ of range(2)) expect(stage.burst(queue, 30).every(({ added }) => added)).toBe(true);
  }
  expect(stage.settle(stage.queue.counts()).ready).toBe(120);
});

test("other processes repeat calls whose response was lost, after their jobs have run", () => {
  using stage = setUp();
  const { queue } = stage.spawn(onShared((send) => send().then(hangUp)));
  const errors = stage.burst(queue, 10, { timeoutMs: 500 });
  expect(errors.map(({ facts }) => facts.outcome)).toEqual(Array(10).fill("unknown"));
  expect(stage.drain()).toEqual(range(10));
  const repeat = (value: number) =>
    stage.spawn().queue.add(value, { idempotencyKey: errors[value].facts.idempotencyKey });
  const results = stage.all(range(10).map(repeat));
  expect(new Set(results.filter(({ added }) => added).map(({ id }) => id)).size).toBe(10);
  expect(stage.drain()).toEqual([]);
});

test("a repeat is refused once its marker may have expired", () => {
  using stage = setUp();
  const { queue } = stage.spawn(onShared((send) => send().then(hangUp)));
  const [{ facts }] = stage.burst(queue, 10, { timeoutMs: 500 });
  const key = { idempotencyKey: facts.idempotencyKey };
  expect(stage.drain()).toEqual(range(10));
  const late = stage.spawn({ skewMs: 15 * 60_000 }).queue;
  expect(stage.settle(late.add(0, key)).added).toBe(true);
  const { items } = stage.settle(stage.client.page({ prefix: "q/delayed/~added/" }));
  stage.settle(stage.client.delete(items[0].key));
  const [error] = stage.all([late.add(0, key)]);
  expect(error).toMatchObject({ code: "session_expired", facts: { outcome: "unknown", ...key } });
  expect([stage.drain(), stage.markers()]).toEqual([[], 0]);
});

test.each([
  ["a random key", 0],
  ["a session", 20],
])("with %s, a repeat adds no job again after the queue was deleted", (_, earlierWrites) => {
  using stage = setUp();
  const { client, queue } = stage.spawn(onShared((send) => send().then(hangUp)));
  for (const at of range(earlierWrites)) stage.settle(client.set("key", at));
  const [{ facts }] = stage.burst(queue, 10, { timeoutMs: 500 });
  expect(stage.drain()).toEqual(range(10));
  stage.settle(stage.client.deletePrefix("q/"));
  const key = { idempotencyKey: facts.idempotencyKey };
  for (const producer of [queue, stage.spawn().queue]) {
    const [error] = stage.all([producer.add(0, key)]);
    expect(error).toMatchObject({ code: "session_expired", facts: { outcome: "unknown", ...key } });
  }
  expect(stage.drain()).toEqual([]);
});

test("a fence outlasts the deletion of the queue", () => {
  using stage = setUp();
  let sendLate: () => Promise<Response>;
  const postpone = (send) => {
    sendLate = send;
    return hangUp();
  };
  const errors = stage.burst(stage.spawn(onShared(postpone)).queue, 10, { timeoutMs: 500 });
  const repeat = (value: number) =>
    stage.spawn().queue.add(value, { idempotencyKey: errors[value].facts.idempotencyKey });
  stage.settle(repeat(3));
  expect(stage.drain()).toEqual([3]);
  stage.settle(stage.client.deletePrefix("q/"));
  expect(stage.settle(sendLate()).ok).toBe(false);
  expect(stage.all([repeat(3), repeat(4)])).toMatchObject([{ added: true }, { added: true }]);
  expect(stage.drain()).toEqual([4]);
});

test("a repeat succeeds after an alarm that has refused its fence", () => {
  using stage = setUp();
  const [{ facts }] = stage.burst(stage.spawn(onShared(hangUp)).queue, 10, { timeoutMs: 500 });
  const key = { idempotencyKey: facts.idempotencyKey };
  const [, sharedKey] = /\+(.*?)@/.exec(key.idempotencyKey);
  const { host } = stage.spawn();
  const refuse = mock(() => refusal("corrupt_alarm", 503));
  const fetch = (url, init) =>
    new Headers(init.headers).get("idempotency-key") === sharedKey
      ? refuse()
      : host.surroundings.fetch(url, init);
  const { queue } = stage.spawn({ surroundings: { ...host.surroundings, fetch } });
  expect(stage.settle(queue.add(0, key)).added).toBe(true);
  expect(refuse).toHaveBeenCalled();
  expect(stage.drain()).toEqual([0]);
});

test("a repeat fences a shared transaction that arrives after it", () => {
  using stage = setUp();
  const { client, queue } = stage.spawn(onShared(hangUp));
  const errors = stage.burst(queue, 10, { timeoutMs: 500 });
  const late = stage.requests.find(isShared);
  const repeat = (value: number) =>
    stage.spawn().queue.add(value, { idempotencyKey: errors[value].facts.idempotencyKey });
  expect(stage.all([repeat(3), repeat(3)])).toMatchObject([{ added: true }, { added: true }]);
  expect(stage.drain()).toEqual([3]);
  expect(stage.settle(stage.client.txn(JSON.parse(late))).succeeded).toBe(false);
  stage.all(range(10).map(repeat));
  expect(stage.drain()).toEqual([0, 1, 2, 4, 5, 6, 7, 8, 9]);
  expect(stage.settle(client.count("q/jobs/"))).toBe(0);
});

test.each([
  ["out_of_space", 507],
  ["corrupt_alarm", 503],
])("a repeat stays unknown if %s refuses its fence", (code, status) => {
  using stage = setUp();
  const [{ facts }] = stage.burst(stage.spawn(onShared(hangUp)).queue, 10, { timeoutMs: 500 });
  const intercept: Intercept = (body) => (body.includes("~added") ? refusal(code, status) : null);
  const key = { idempotencyKey: facts.idempotencyKey };
  const [error] = stage.all([stage.spawn({ intercept }).queue.add(0, { ...key, timeoutMs: 500 })]);
  expect(error.facts).toMatchObject({ outcome: "unknown", ...key });
});
