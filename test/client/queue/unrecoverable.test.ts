/** `UnrecoverableError`, on one simulated node. */
import { expect, test } from "bun:test";
import { type ActiveJob, UnrecoverableError } from "../../../src/client";
import { silenceFailureLog } from "../../support/failure-log";
import { startStage } from "./queue-stage";

silenceFailureLog();

class BadAddress extends UnrecoverableError {
  override name = "BadAddress";
}

test("the job becomes a dead letter at once, and can be retried", () => {
  using stage = startStage();
  const { cluster, queue, settle, spawn } = stage;
  const error = new UnrecoverableError("no recipient", { cause: new TypeError("empty") });
  const events: unknown[] = [];
  const onEvent = (event) => event.source === "job" && events.push(event);
  const handler = (job: ActiveJob<unknown>) => {
    if (events.length > 1) return;
    job.postpone({ delayMs: 0 });
    throw error;
  };
  settle(queue.add(1, { id: "a" }));
  settle(spawn().queue.work(handler, { maxAttempts: Infinity, onEvent }));
  cluster.run(500);
  const [letter] = settle(Array.fromAsync(queue.deadLetters.list()));
  expect(letter).toMatchObject({
    id: "a",
    value: 1,
    attempts: 1,
    name: "UnrecoverableError",
    error: "no recipient",
    causes: [{ name: "TypeError", message: "empty" }],
  });
  expect(letter.stack).toContain("unrecoverable.test.ts");
  expect(settle(queue.deadLetters.retry("a"))).toBe(true);
  cluster.run(500);
  expect(events).toMatchObject([
    { type: "started" },
    { type: "dead", error },
    { type: "started", job: { attempt: 1 } },
    { type: "completed" },
  ]);
});

test.each([
  ["a subclass with its own name", 1, new BadAddress()],
  ["another error of that name", 3, Object.assign(new Error(), { name: "UnrecoverableError" })],
  ["an error that wraps it", 3, new Error("outer", { cause: new UnrecoverableError() })],
  ["null", 3, null],
])("a job that throws %s is dead after attempt %d", (_, attempts, thrown) => {
  using stage = startStage();
  const { cluster, queue, settle } = stage;
  settle(queue.add(1, { id: "a" }));
  settle(queue.work(() => Promise.reject(thrown), { maxAttempts: 3, backoffMs: 0 }));
  cluster.run(500);
  expect(settle(queue.get("a"))).toMatchObject({ state: "dead", attempts });
});

test("a namespace's jobs become dead letters at a full quota", () => {
  using stage = startStage(undefined, { quotaBytes: 20_000 });
  const { client, cluster, settle } = stage;
  const queue = client.namespace("shop/").queue("q");
  expect(() => {
    for (;;) settle(queue.add("x".repeat(1000)));
  }).toThrow("quota");
  const { ready } = settle(queue.counts());
  settle(queue.work(() => Promise.reject(new UnrecoverableError("no recipient"))));
  cluster.run(5000);
  const letters = settle(Array.fromAsync(queue.deadLetters.list()));
  expect(letters.map(({ attempts }) => attempts)).toEqual(Array(ready).fill(1));
});
