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
  /** Starts a worker with an empty handler. Each index keeps its client from round to round. */
  work(
    index: number,
    concurrency: number,
    onCompleted: () => void,
  ): Promise<{ close(): Promise<unknown> }>;
}

const NAME = "bench";
const ADDED_AT_ONCE = 500;

let errors = 0;
function countError(error: unknown): void {
  if (++errors === 1) console.error(error);
}

/** Returns a function that creates one client for each index, on first use. */
function clientPool<Client>(create: () => Client): (index: number) => Client {
  const clients: Client[] = [];
  return (index) => {
    clients[index] ??= create();
    return clients[index];
  };
}

async function connectBalsa(root: string, urls: readonly string[]): Promise<JobQueue> {
  const createClient = await loadBalsa(root, urls);
  const queue = createClient().queue(NAME);
  const clientAt = clientPool(createClient);
  return {
    add: (values) => Promise.all(values.map((value) => queue.add(value))),
    work: (index, concurrency, onCompleted) =>
      clientAt(index)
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
  const { Redis } = await import("ioredis");
  const { hostname, port } = new URL(url);
  const connection = { host: hostname, port: Number(port) };
  const queue = new Queue(NAME, { connection });
  // BullMQ requires this option of a worker's client.
  const clientAt = clientPool(() => new Redis({ ...connection, maxRetriesPerRequest: null }));
  // Balsa deletes completed jobs too.
  const opts = { removeOnComplete: true };
  return {
    add: (values) => queue.addBulk(values.map((data) => ({ name: "job", data, opts }))),
    async work(index, concurrency, onCompleted) {
      const worker = new Worker(NAME, async () => {}, { connection: clientAt(index), concurrency });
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
    Array.from({ length: load.workers }, (_, at) => queue.work(at, concurrency, onCompleted)),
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
