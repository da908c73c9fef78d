/** Repeats of `add` and `addMany` with the idempotency key of their error. */
import { expect, test } from "bun:test";
import { type Intercept, isAdd, refusal, startStage, unannounced } from "./queue-stage";

const range = (length: number) => Array.from({ length }, (_, at) => at);

/** From the `from`th write with jobs on, `fail` replaces the response. */
function failing(from: number, fail: (send: () => Promise<Response>) => Promise<Response>) {
  let count = 0;
  const intercept: Intercept = (body, send) => (isAdd(body) && ++count >= from ? fail(send) : null);
  return { intercept };
}
const loseResponse = (send) => send().then(() => Promise.reject(TypeError("socket hang up")));
const loseRequest = () => Promise.reject(TypeError("socket hang up"));

function setUp(limits?) {
  const stage = startStage(limits);
  const runs: unknown[] = [];
  const work = () =>
    stage.settle(stage.queue.work(({ value }) => runs.push(value), { concurrency: 32 }));
  const errorOf = (call: Promise<unknown>) =>
    stage.settle(
      call.then(
        () => expect.unreachable(),
        (error) => error,
      ),
    );
  const drain = () => {
    stage.cluster.run(1000);
    return runs.toSorted((a, b) => a - b);
  };
  return { ...stage, drain, errorOf, work };
}

test.each([
  ["response", loseResponse],
  ["request", loseRequest],
])("another process repeats a completed add whose %s was lost", (_, fail) => {
  using stage = setUp();
  const { drain, errorOf, settle, spawn, work } = stage;
  work();
  const options = { priority: 3, delayMs: 100, timeoutMs: 1000 };
  const { facts } = errorOf(spawn(failing(1, fail)).queue.add(7, options));
  expect(facts.outcome).toBe("unknown");
  drain();
  const repeat = () => spawn().queue.add(7, { ...options, idempotencyKey: facts.idempotencyKey });
  const first = settle(repeat());
  expect([first.added, drain()]).toEqual([true, [7]]);
  expect([settle(repeat()), drain()]).toEqual([first, [7]]);
});

test.each([
  [1, loseResponse],
  [2, loseResponse],
  [2, loseRequest],
  [2, () => refusal("forbidden", 403)],
])("repeats of addMany add each job once (failure in write %d)", (from, fail) => {
  using stage = setUp();
  const { drain, errorOf, settle, spawn, work } = stage;
  work();
  const jobs = range(300).map((value) => (value % 2 ? { value } : { value, id: `j${value}` }));
  const producer = spawn(failing(from, fail)).queue;
  const { facts } = errorOf(producer.addMany(jobs, { timeoutMs: 1000 }));
  expect(facts.outcome).toBe("unknown");
  const { idempotencyKey } = facts;
  // This repeat gets further than its key says.
  errorOf(spawn(failing(2, loseResponse)).queue.addMany(jobs, { idempotencyKey, timeoutMs: 1000 }));
  drain();
  const repeat = () => spawn().queue.addMany(jobs, { idempotencyKey });
  const [one, other] = settle(Promise.all([repeat(), repeat()]));
  expect([other, drain()]).toEqual([one, range(300)]);
  expect(new Set(one.filter(({ added }) => added).map(({ id }) => id)).size).toBe(300);
});

test("a repeat reports the jobs that existed, under a limit that it cannot see", () => {
  using stage = setUp({ txnOperationsMax: 128, requestBytesMax: 1024 });
  const { errorOf, queue, settle, spawn } = stage;
  const jobs = range(20).map((value) => ({ value: "x".repeat(200), id: `${value}` }));
  settle(queue.addMany([jobs[1], jobs[2], jobs[17]]));
  const { facts } = errorOf(spawn(failing(1, loseRequest)).queue.addMany(jobs, { timeoutMs: 500 }));
  for (const _ of range(2)) {
    const repeat = spawn({ intercept: unannounced }).queue.addMany(jobs, {
      idempotencyKey: facts.idempotencyKey,
    });
    expect(settle(repeat).flatMap(({ added, id }) => (added ? [] : id))).toEqual(["1", "2", "17"]);
  }
  expect(settle(queue.counts()).ready).toBe(20);
});

test("a refused repeat stays unknown, and one with other jobs adds nothing", () => {
  using stage = setUp();
  const { errorOf, queue, settle, spawn } = stage;
  const { facts } = errorOf(spawn(failing(1, loseResponse)).queue.add(1, { timeoutMs: 500 }));
  const key = { idempotencyKey: facts.idempotencyKey };
  const full = spawn(failing(1, () => refusal("out_of_space", 507))).queue;
  expect(errorOf(full.add(1, key)).facts).toMatchObject({ outcome: "unknown", ...key });
  expect(errorOf(queue.add(2, key)).code).toBe("idempotency_mismatch");
  expect(errorOf(queue.addMany([{ value: 1 }, { value: 2 }], key)).message).toContain("not 2");
  expect(errorOf(queue.add(1, { idempotencyKey: "order-7" })).message).toContain("use id");
  expect(settle(queue.counts()).ready).toBe(1);
});

test("a receipt of 0.14.0 is refused with its reason", () => {
  using stage = setUp();
  const hex = "0123456789abcdef".repeat(2);
  const idempotencyKey = `${hex}@0_1767225600000_1_128_262144_128_1_1w@${hex}@${hex}`;
  expect(stage.errorOf(stage.queue.add(1, { idempotencyKey }))).toMatchObject({
    code: "invalid_request",
    message: expect.stringContaining("a client of 0.14.0"),
  });
  expect(stage.settle(stage.queue.counts()).ready).toBe(0);
});
