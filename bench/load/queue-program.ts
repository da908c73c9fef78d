/** A program that adds jobs and then drains them, with Balsa's client or with BullMQ. */
import { deferred } from "../../src/base/deferred";
import { type LoadReport, loadBalsa, readChoice, serveLoads, startStopwatch } from "./protocol";
import { nextValue, VALUE_BYTES } from "./values";

export interface QueueLoad {
  /** Each worker has a client, and so connections, of its own. */
  readonly workers: number;
  readonly concurrency: number;
  readonly jobs: number;
}

interface JobQueue {
  add(values: readonly { text: string }[]): Promise<unknown>;
  /** Starts a worker with an empty handler. */
  work(concurrency: number, onCompleted: () => void): Promise<{ close(): Promise<unknown> }>;
}

const NAME = "bench";
const ADDED_AT_ONCE = 500;

let errors = 0;
function countError(error: unknown): void {
  if (++errors === 1) console.error(error);
}

async function connectBalsa(root: string, urls: readonly string[]): Promise<JobQueue> {
  const createClient = await loadBalsa(root, urls);
  const queue = createClient().queue(NAME);
  return {
    add: (values) => Promise.all(values.map((value) => queue.add(value))),
    work: (concurrency, onCompleted) =>
      createClient()
        .queue(NAME)
        .work(async () => {}, {
          concurrency,
          onEvent: ({ error, type }) => {
            if (type === "completed") onCompleted();
            else if (error !== undefined) countError(error);
          },
        }),
  };
}

async function connectBullMq(url: string): Promise<JobQueue> {
  const { Queue, Worker } = await import("bullmq");
  const { hostname, port } = new URL(url);
  const connection = { host: hostname, port: Number(port) };
  const queue = new Queue(NAME, { connection });
  // Balsa deletes completed jobs too.
  const opts = { removeOnComplete: true };
  return {
    add: (values) => queue.addBulk(values.map((data) => ({ name: "job", data, opts }))),
    async work(concurrency, onCompleted) {
      const worker = new Worker(NAME, async () => {}, { connection, concurrency });
      worker.on("completed", onCompleted).on("error", countError);
      await worker.waitUntilReady();
      return worker;
    },
  };
}

async function runLoad(queue: JobQueue, load: QueueLoad): Promise<LoadReport> {
  const { concurrency, jobs } = load;
  errors = 0;
  for (let left = jobs; left > 0; left -= ADDED_AT_ONCE) {
    const length = Math.min(left, ADDED_AT_ONCE);
    await queue.add(Array.from({ length }, () => ({ text: nextValue(VALUE_BYTES) })));
  }
  let left = jobs;
  const drained = deferred<void>();
  const onCompleted = (): void => {
    if (--left === 0) drained.resolve();
  };
  const workers = await Promise.all(
    Array.from({ length: load.workers }, () => queue.work(concurrency, onCompleted)),
  );
  // The measurement excludes the workers' start, and the jobs that completed during it.
  const [operations, stop] = [left, startStopwatch()];
  await drained.promise;
  const metrics = stop(operations);
  await Promise.all(workers.map((worker) => worker.close()));
  return { operations, errors, metrics };
}

const choice = readChoice();
const queue = await (choice.library === "balsa"
  ? connectBalsa(choice.root, choice.urls)
  : connectBullMq(choice.urls[0] ?? ""));
await serveLoads((load: QueueLoad) => runLoad(queue, load));
