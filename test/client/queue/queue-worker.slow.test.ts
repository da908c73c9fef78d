/** Workers with blocking handlers, low limits, deployments and canceled jobs. */

import { describe, expect, test } from "bun:test";
import type { ClientEvent, Job } from "../../../src/client";
import { addJob } from "../../store/kv/queue/queue-state";
import { proposed } from "../../support/awaited";
import { type Intercept, isClaim, startStage } from "./queue-stage";

const EMPTY = { ready: 0, delayed: 0, active: 0, dead: 0 };
const forever = () => new Promise(() => {});
const range = (length: number) => Array.from({ length }, (_, at) => at);

function recordJobEvents() {
  const types: string[] = [];
  const onEvent = ({ source, type }: ClientEvent) => void (source === "job" && types.push(type));
  return { onEvent, types };
}

describe("a worker", () => {
  test("does not complete a job whose value is missing", () => {
    using stage = startStage();
    const { client, cluster, queue, settle, spawn } = stage;
    const { onEvent, types } = recordJobEvents();
    const seen: string[] = [];
    for (const id of ["a//../b", "missing", "last"]) settle(queue.add(null, { id }));
    settle(client.delete("q/jobs/missing"));
    settle(spawn().queue.work(({ id }) => seen.push(id), { onEvent }));
    cluster.run(500);
    expect(seen).toEqual(["a//../b", "last"]);
    expect(types.sort()).toEqual(["completed", "completed", "started", "started"]);
  });

  test.each([2, 5, 7, 64])("fills its slots with --max-txn-ops %d", (txnOperationsMax) => {
    using stage = startStage({ txnOperationsMax, requestBytesMax: 1024 * 1024 });
    const { add, client, cluster, settle, spawn, until } = stage;
    const count = txnOperationsMax === 64 ? 40 : 6;
    add(count);
    const { promise, resolve } = Promise.withResolvers();
    const seen: unknown[] = [];
    const handler = ({ value }: Job<unknown>) => seen.push(value) && promise;
    settle(spawn().queue.work(handler, { concurrency: count }));
    until(() => seen.length === count, 500);
    resolve();
    cluster.run(500);
    expect([seen, settle(client.count("q/jobs/"))]).toEqual([range(count), 0]);
  });

  test("runs due jobs that wait behind suspects and foreign keys", () => {
    using stage = startStage();
    const { client, cluster, queue, settle, spawn } = stage;
    for (const folder of ["ready", "delayed"]) {
      for (const at of range(4)) {
        const id = `${folder}-${at}`;
        const state = `q/${folder}/${`${at}`.padStart(24, "0")}/${id}`;
        const then = [
          { set: `q/jobs/${id}`, value: "suspect" },
          { set: state, value: { attempts: 2, suspect: true } },
        ];
        settle(client.txn({ then }));
        settle(client.set(`q/${folder}/0/${at}`, { attempts: 0 }));
      }
    }
    const seen: unknown[] = [];
    const handler = ({ value }: Job<unknown>) => seen.push(value) === 1 && forever();
    settle(spawn().queue.work(handler, { concurrency: 2 }));
    cluster.run(100);
    settle(Promise.all([queue.add("now"), queue.add("later", { delayMs: 200 })]));
    cluster.run(400);
    expect(seen).toEqual(["suspect", "now", "later"]);
    expect(settle(client.count("q/ready/0/"))).toBe(4);
  });

  test("starts ready jobs, delayed ones and retries in their order", () => {
    using stage = startStage();
    const { cluster, queue, settle, spawn } = stage;
    for (const job of range(9)) {
      settle(queue.add(job, { delayMs: job % 3 === 2 ? 1 : 0 }));
      cluster.run(5);
    }
    const seen: unknown[] = [];
    const handler = ({ attempt, value }: Job<unknown>) => {
      seen.push(value);
      if (value === 0 && attempt === 1) throw new Error("once");
    };
    settle(spawn().queue.work(handler, { concurrency: 2, backoffMs: 0 }));
    cluster.run(500);
    expect(seen).toEqual([...range(9), 0]);
  });

  test("releases its jobs to the front when it is closed, without using an attempt", () => {
    using stage = startStage();
    const { add, cluster, queue, settle, spawn } = stage;
    add(3);
    const seen: unknown[] = [];
    const handler = ({ attempt, value }: Job<unknown>, signal: AbortSignal) => {
      seen.push([value, attempt]);
      return new Promise((_, reject) => signal.addEventListener("abort", reject));
    };
    for (const _ of range(3)) {
      const options = { concurrency: 2, maxAttempts: 1 };
      const worker = settle(spawn().queue.work(handler, options));
      cluster.run(100);
      settle(worker.close({ timeoutMs: 10 }));
      expect(seen.splice(0)).toEqual(range(2).map((job) => [job, 1]));
      expect(settle(queue.counts())).toEqual({ ...EMPTY, ready: 3 });
    }
  });
});

test.each([100, 700])("handlers that block for %d ms keep a lease of 2 s", (blockMs) => {
  using stage = startStage();
  const { add, cluster, settle, spawn, until } = stage;
  const count = blockMs === 100 ? 32 : 8;
  add(count);
  const { host, queue } = spawn();
  const { onEvent, types } = recordJobEvents();
  let blocking = 0;
  const unblock = () => --blocking === 0 && host.resume();
  const block = () => {
    host.pause();
    cluster.clock.schedule(++blocking * blockMs, unblock);
  };
  settle(queue.work(block, { concurrency: count, ttlMs: 2000, onEvent }));
  until(() => types.length >= 2 * count);
  expect(types.toSorted()).toEqual(["completed", "started"].flatMap((t) => Array(count).fill(t)));
  expect(types.indexOf("completed")).toBeLessThan(3);
});

test("a worker claims large values in several requests", () => {
  using stage = startStage();
  const { client, queue, settle, spawn, until } = stage;
  for (const _ of range(5)) settle(queue.add("x".repeat(900_000)));
  const lengths: number[] = [];
  const handler = ({ value }: Job<unknown>) => lengths.push(`${value}`.length);
  const worker = settle(spawn().queue.work(handler, { concurrency: 5 }));
  until(() => lengths.length === 5);
  settle(worker.close());
  expect([lengths, settle(client.count("q/"))]).toEqual([Array(5).fill(900_000), 0]);
});

describe("at a full quota", () => {
  /** Fills the quota with jobs, and starts a worker whose failures are final. */
  function drain(stage: ReturnType<typeof startStage>, fails: (value: number) => boolean) {
    const { queue, settle, spawn } = stage;
    // These adds have no idempotency key, so that jobs fill the quota instead of cached results.
    const add = (value) => {
      const job = addJob(`${value}`.padStart(32, "0"), {
        value: { kind: "json", json: `${value}` },
      });
      const jobs = { wallMs: 0, writesNotes: true, stateKeys: [], revision: 0 };
      const txn = { compares: [], success: [job], failure: [], jobs };
      return proposed(stage.cluster.first, { op: "txn", idempotencyKey: null, ...txn });
    };
    expect(() => {
      for (const value of range(1000)) settle(add(value));
    }).toThrow("quota");
    const { ready } = settle(queue.counts());
    const handler = ({ value }: Job<number>) => {
      if (fails(value)) throw new Error("x".repeat(2000));
    };
    settle(spawn().queue.work(handler, { concurrency: 4, maxAttempts: 1 }));
    stage.cluster.run(1000);
    return ready;
  }

  test("a dead letter that must be shortened does not delay the other jobs", () => {
    using stage = startStage(undefined, { quotaBytes: 40_000 });
    const count = drain(stage, (value) => value % 8 === 7);
    expect(stage.settle(stage.queue.counts())).toEqual({ ...EMPTY, dead: count >> 3 });
  });

  test("dead letters that have used up the reserve can be retried", () => {
    using stage = startStage(undefined, { quotaBytes: 40_000 });
    const { cluster, queue, settle } = stage;
    let isBroken = true;
    drain(stage, () => isBroken);
    isBroken = false;
    expect(settle(queue.counts()).ready).toBePositive();
    for (const { id } of settle(Array.fromAsync(queue.deadLetters.list())).slice(0, 8)) {
      expect(settle(queue.deadLetters.retry(id))).toBe(true);
    }
    cluster.run(3000);
    expect(settle(queue.counts())).toMatchObject({ ready: 0, delayed: 0, active: 0 });
  });
});

test("an idle worker closes promptly in an outage", () => {
  using stage = startStage();
  const { cluster, settle, spawn } = stage;
  const { host, queue } = spawn();
  const worker = settle(queue.work(() => {}, { ttlMs: 60_000 }));
  cluster.run(100);
  host.cut(cluster.first);
  const startedAtMs = cluster.clock.nowMs;
  settle(worker.close());
  expect(cluster.clock.nowMs - startedAtMs).toBeLessThan(2600);
});

test("a job that is claimed while its worker closes is released", () => {
  using stage = startStage();
  const { add, cluster, queue, settle, spawn } = stage;
  let closed: Promise<void> | null = null;
  let isAdded = false;
  const closing: Intercept = (body) => {
    if (isClaim(body) && isAdded) closed = worker.close();
    return null;
  };
  const attempts: number[] = [];
  const worker = settle(spawn({ intercept: closing }).queue.work(() => attempts.push(0)));
  cluster.run(100);
  isAdded = true;
  add(1);
  cluster.run(100);
  settle(closed);
  settle(queue.work(({ attempt }) => attempts.push(attempt)));
  cluster.run(100);
  expect(attempts).toEqual([1]);
});

test("canceling a job aborts only its handler, and the ID can run again", () => {
  using stage = startStage();
  const { cluster, queue, settle, spawn } = stage;
  const { onEvent, types } = recordJobEvents();
  const { promise, resolve } = Promise.withResolvers();
  const runs: { job: Job<unknown>; signal: AbortSignal }[] = [];
  const handler = (job: Job<unknown>, signal: AbortSignal) => runs.push({ job, signal }) && promise;
  for (const id of ["a", "b"]) settle(queue.add("old", { id }));
  settle(spawn().queue.work(handler, { concurrency: 3, onEvent }));
  cluster.run(100);
  settle(queue.cancel("a"));
  settle(queue.add("new", { id: "a" }));
  cluster.run(100);
  const states = runs.map(({ job, signal }) => [job.id, job.value, signal.reason?.code]);
  expect(states).toEqual([
    ["a", "old", "aborted"],
    ["b", "old", undefined],
    ["a", "new", undefined],
  ]);
  settle(Promise.resolve(resolve()));
  cluster.run(100);
  expect(types.filter((type) => type !== "started")).toEqual([
    "abandoned",
    "completed",
    "completed",
  ]);
  expect(settle(queue.counts())).toEqual(EMPTY);
});
