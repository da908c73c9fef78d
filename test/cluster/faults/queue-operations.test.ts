/** Priorities, pauses, results and progress across crashes, and beside the last release. */
import { afterAll, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { createClient, type Queue } from "../../../src/client";
import { PREVIOUS_RELEASE } from "../../released/releases";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { until } from "../../support/until";
import { type Cluster, withCluster } from "../harness/cluster";
import { checkOutVersion, hasVersion } from "../harness/earlier-version";
import { type JobValue, QueueWorkers, type WorkerProcess } from "../harness/queue-workers";

const OPTIONS = { concurrency: 1, maxAttempts: 4, backoffMs: 50, ttlMs: 4_000 };
const KEEPING = { keepMs: TEST_MS_MAX };
const QUICK: JobValue = { durationsMs: [10] };
const POLLING = { intervalMs: 20 };

const version = hasVersion(PREVIOUS_RELEASE) ? checkOutVersion(PREVIOUS_RELEASE) : "";
afterAll(() => version && rmSync(version, { recursive: true }));

const queueOf = ({ endpoints }: QueueWorkers) =>
  createClient({ endpoints, timeoutMs: EVENT_MS_MAX, onEvent: () => {} }).queue<JobValue>("q");

/** Adds jobs with mixed priorities. Returns their IDs in the order in which they must start. */
async function addBacklog(queue: Queue<JobValue>, name: string, delayMs = 0): Promise<string[]> {
  const jobs = Array.from({ length: 30 }, (_, at) => ({
    id: `${name}-${at}`,
    value: QUICK,
    priority: (at * 7) % 10,
    delayMs,
  }));
  await queue.addMany(jobs);
  return jobs.sort((left, right) => left.priority - right.priority).map(({ id }) => id);
}

/** Returns those of `ids` that the worker has run, in the order of their first start. */
function started(worker: WorkerProcess, ids: readonly string[]): string[] {
  const runs = worker.lines().filter(({ id = "", type }) => type === "run" && ids.includes(id));
  return [...new Set(runs.map(({ id = "" }) => id))];
}

const drained = (queue: Queue<JobValue>) =>
  until(async () => Object.values(await queue.counts()).every((count) => count === 0), POLLING);

/** A worker and the leader die during a pause, while a job runs and a caller waits for it. */
async function surviveKills(cluster: Cluster): Promise<void> {
  await cluster.caughtUp();
  await using workers = new QueueWorkers(cluster, { ...OPTIONS, ...KEEPING });
  const queue = queueOf(workers);
  const hanging = { durationsMs: [TEST_MS_MAX], reportsProgress: true };
  const addOnce = () => queue.add(hanging, { id: "hanging", once: true });
  const victim = await workers.start();
  expect(await addOnce()).toMatchObject({ added: true });
  const result = queue.result("hanging");
  await until(async () => (await queue.get("hanging"))?.progress, POLLING);
  const running = { state: "active", pid: victim.pid, progress: { attempt: 1 } };
  expect(await queue.get("hanging")).toMatchObject(running);

  await queue.pause();
  const ids = await addBacklog(queue, "ready");
  await victim.kill();
  await (await cluster.leader()).kill();
  const worker = await workers.start();
  await until(async () => (await queue.get("hanging"))?.error, POLLING);
  expect(await queue.get("hanging")).not.toHaveProperty("progress");
  expect(await addOnce()).toMatchObject({ added: false });
  const counts = { ready: ids.length, delayed: 1, active: 0 };
  expect(await queue.status()).toMatchObject({ isPaused: true, counts });
  expect(worker.hasReported("run")).toBe(false);

  await queue.resume();
  const end = await result;
  await drained(queue);
  const { attempt, token } = workers.runs().get("hanging")?.at(-1) ?? {};
  expect(end).toMatchObject({ state: "completed", attempts: attempt, result: { token } });
  expect(await addOnce()).toMatchObject({ added: false });
  await worker.close();
  expect(started(worker, ids)).toEqual(ids);
  expect(workers.violations(["hanging", ...ids])).toEqual([]);
}

/** Workers of both releases obey a pause and priorities, and keep their results. */
async function shareWithRelease(cluster: Cluster): Promise<void> {
  await cluster.caughtUp();
  await using workers = new QueueWorkers(cluster, { ...OPTIONS, ...KEEPING });
  const queue = queueOf(workers);
  await queue.pause();
  const ready = await addBacklog(queue, "ready");
  const old = await workers.start(version);
  await until(async () => (await queue.status()).workers[0]?.pid, POLLING);
  expect(await queue.counts()).toMatchObject({ ready: ready.length, active: 0 });
  expect(old.hasReported("run")).toBe(false);
  await queue.resume();
  await drained(queue);
  expect(started(old, ready)).toEqual(ready);

  const current = await workers.start();
  const delayMs = 2_000;
  const dueAtMs = Date.now() + delayMs;
  const delayed = await addBacklog(queue, "delayed", delayMs);
  await (await cluster.leader()).kill();
  const shared = await addBacklog(queue, "shared");
  await drained(queue);
  await Promise.all([old.close(), current.close()]);
  expect(workers.violations([...ready, ...delayed, ...shared])).toEqual([]);
  const lines = [...old.lines(), ...current.lines()];
  const isEarly = ({ atMs = dueAtMs, id = "" }) => delayed.includes(id) && atMs < dueAtMs;
  expect(lines.filter(isEarly)).toEqual([]);
  expect(current.hasReported("run")).toBe(true);
  for (const [id, runs] of workers.runs()) {
    const { token } = runs[runs.length - 1];
    expect(await queue.result(id)).toMatchObject({ state: "completed", result: { token } });
  }
}

test("a pause, priorities and a result survive a killed worker and a killed leader", () =>
  withCluster({}, surviveKills));

test.skipIf(!version)(`a worker of ${PREVIOUS_RELEASE} loses no job, and starts none early`, () =>
  withCluster({}, shareWithRelease),
);
