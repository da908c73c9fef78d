/**
 * A program that adds jobs and runs workers, with Balsa's client or with BullMQ. Each line on stdin
 * is a load, and its report is a line on stdout.
 */
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { Queue, Worker } from "bullmq";
import { deferred } from "../../src/base/deferred";
import { VALUE_BYTES } from "./load";

export interface QueueLoad {
  /** Each worker has a client, and so connections, of its own. */
  readonly workers: number;
  readonly concurrency: number;
  readonly jobs: number;
  /** Adds one job at a time to idle workers, instead of starting them on a backlog. */
  readonly isIdle: boolean;
}

export interface QueueReport {
  /** The jobs that were completed in `seconds`. */
  readonly jobs: number;
  readonly seconds: number;
  /** The log entries that Balsa committed in that time, or null for BullMQ. */
  readonly entries: number | null;
  readonly errors: number;
  readonly clientCpuSeconds: number;
}

/** The library to use. Balsa's is loaded from `path`, where it has been built. */
export type QueueChoice =
  | { readonly library: "balsa"; readonly path: string; readonly url: string }
  | { readonly library: "bullmq"; readonly port: number };

interface JobQueue {
  add(count: number): Promise<unknown>;
  /** Starts a worker with an empty handler. */
  work(concurrency: number, onCompleted: () => void): Promise<{ close(): Promise<unknown> }>;
  commitIndex(): Promise<number | null>;
}

const NAME = "bench";
const VALUE = { text: "x".repeat(VALUE_BYTES) };
const ADDED_AT_ONCE = 500;
/** Long enough for all workers to become idle again. */
const IDLE_MS = 50;

let errors = 0;
function countError(error: unknown): void {
  if (++errors === 1) console.error(error);
}

async function connectBalsa(path: string, url: string): Promise<JobQueue> {
  const balsa: typeof import("../../src/client") = await import(pathToFileURL(path).href);
  const connect = () => balsa.createClient({ endpoints: [url] });
  const client = connect();
  const queue = client.queue(NAME);
  return {
    add: (count) => Promise.all(Array.from({ length: count }, () => queue.add(VALUE))),
    work: (concurrency, onCompleted) =>
      connect()
        .queue(NAME)
        .work(async () => {}, {
          concurrency,
          onEvent: ({ error, type }) => {
            if (type === "completed") onCompleted();
            else if (error !== undefined) countError(error);
          },
        }),
    commitIndex: async () => (await client.status()).nodes[0]?.commit_index ?? null,
  };
}

function connectBullMq(port: number): JobQueue {
  const connection = { host: "127.0.0.1", port };
  const queue = new Queue(NAME, { connection });
  // Balsa deletes completed jobs too.
  const job = { name: "job", data: VALUE, opts: { removeOnComplete: true } };
  return {
    add: (count) => queue.addBulk(Array.from({ length: count }, () => job)),
    async work(concurrency, onCompleted) {
      const worker = new Worker(NAME, async () => {}, { connection, concurrency });
      worker.on("completed", onCompleted).on("error", countError);
      await worker.waitUntilReady();
      return worker;
    },
    commitIndex: async () => null,
  };
}

async function runLoad(queue: JobQueue, load: QueueLoad): Promise<QueueReport> {
  const { concurrency, isIdle, jobs } = load;
  errors = 0;
  for (let left = isIdle ? 0 : jobs; left > 0; left -= ADDED_AT_ONCE) {
    await queue.add(Math.min(left, ADDED_AT_ONCE));
  }
  let completed = 0;
  let awaited = { count: 0, resolve: (): void => {} };
  const untilCompleted = async (count: number): Promise<void> => {
    const { promise, resolve } = deferred<void>();
    awaited = { count, resolve };
    if (completed < count) await promise;
  };
  const onCompleted = (): void => {
    if (++completed === awaited.count) awaited.resolve();
  };
  const workers = await Promise.all(
    Array.from({ length: load.workers }, () => queue.work(concurrency, onCompleted)),
  );
  if (isIdle) await pause(IDLE_MS * load.workers);
  // The measurement excludes the workers' start.
  const firstIndex = await queue.commitIndex();
  const [skipped, startMs, cpuBefore] = [completed, performance.now(), process.cpuUsage()];
  for (let added = 1; isIdle && added <= jobs; added++) {
    await queue.add(1);
    await untilCompleted(added);
    await pause(IDLE_MS);
  }
  await untilCompleted(jobs);
  const seconds = (performance.now() - startMs) / 1_000;
  const { system, user } = process.cpuUsage(cpuBefore);
  const lastIndex = await queue.commitIndex();
  await Promise.all(workers.map((worker) => worker.close()));
  const entries = firstIndex === null || lastIndex === null ? null : lastIndex - firstIndex;
  const clientCpuSeconds = (system + user) / 1e6;
  return { jobs: jobs - skipped, seconds, entries, errors, clientCpuSeconds };
}

const choice: QueueChoice = JSON.parse(process.argv[2] ?? "");
const queue =
  choice.library === "balsa"
    ? await connectBalsa(choice.path, choice.url)
    : connectBullMq(choice.port);
for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await runLoad(queue, JSON.parse(line))));
}
process.exit(0);
