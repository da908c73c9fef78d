/** A program that adds, finds and drains jobs, with Balsa's client or with BullMQ. */
import { ok } from "node:assert";
import { Agent, request } from "node:http";
import { json } from "node:stream/consumers";
import { type LoadReport, loadBalsa, readChoice, serveLoads, startStopwatch } from "./protocol";
import { nextValue, VALUE_BYTES } from "./values";

/** Each worker has a client, and so connections, of its own. */
type Drain = { readonly workers: number; readonly jobs: number } & (
  | { readonly kind: "drain"; readonly concurrency: number }
  | { readonly kind: "drainByRequests" }
);

/** `fill` creates the backlog that `get`, `counts` and `cancel` use. */
export type QueueLoad =
  | Drain
  | { readonly kind: "add" | "addWithId"; readonly callers: number; readonly jobs: number }
  | { readonly kind: "fill" | "get" | "counts" | "cancel"; readonly jobs: number };

interface QueueWorker {
  close(): Promise<unknown>;
}

interface JobQueue {
  add(value: { text: string }): Promise<unknown>;
  addWithId(value: { text: string }, id: string): Promise<unknown>;
  addAll(values: readonly { text: string }[]): Promise<unknown>;
  addNamed(ids: readonly string[]): Promise<unknown>;
  /** Reads a job together with its state. */
  isWaiting(id: string): Promise<boolean>;
  /** Counts the jobs in each of four states, and returns the number of waiting ones. */
  countWaiting(): Promise<number | undefined>;
  cancel(id: string): Promise<boolean>;
  /** Starts a worker with an empty handler. Each index keeps its client from round to round. */
  work(index: number, concurrency: number, onCompleted: () => void): Promise<QueueWorker>;
  /** Starts a worker that claims and completes each job in two requests, until none is left. */
  workByRequests(index: number, onCompleted: () => void): Promise<QueueWorker>;
}

const ADDED_AT_ONCE = 500;
/** A prime, so that lookups visit all parts of the backlog, and no job twice. */
const STRIDE = 7_919;

const nextJob = (): { text: string } => ({ text: nextValue(VALUE_BYTES) });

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

/** Sends an idempotency key, as the manual's worker does. `fetch` would mostly measure itself. */
function post<Body>(agent: Agent, url: string, body: object): Promise<Body> {
  const headers = { "content-type": "application/json", "idempotency-key": crypto.randomUUID() };
  return new Promise((resolve, reject) => {
    request(url, { agent, headers, method: "POST" }, (response) => {
      const settle = (parsed: unknown): void =>
        response.statusCode === 200 ? resolve(parsed as Body) : reject(parsed);
      json(response).then(settle, reject);
    })
      .on("error", reject)
      .end(JSON.stringify(body));
  });
}

/** Calls `runJob` until it returns false. A failure ends the program, and so the load. */
async function runJobs(runJob: () => Promise<boolean>, onCompleted: () => void): Promise<void> {
  while (await runJob()) onCompleted();
}

async function connectBalsa(
  name: string,
  root: string,
  urls: readonly string[],
): Promise<JobQueue> {
  const createClient = await loadBalsa(root, urls);
  const queue = createClient().queue(name);
  const clientAt = clientPool(createClient);
  const agentAt = clientPool(() => new Agent({ keepAlive: true }));
  return {
    add: (value) => queue.add(value),
    addWithId: (value, id) => queue.add(value, { id }),
    addAll: (values) => Promise.all(values.map((value) => queue.add(value))),
    addNamed: (ids) => queue.addMany(ids.map((id) => ({ id, value: nextJob() }))),
    isWaiting: async (id) => (await queue.get(id))?.state === "ready",
    countWaiting: async () => (await queue.counts()).ready,
    cancel: (id) => queue.cancel(id),
    work: (index, concurrency, onCompleted) =>
      clientAt(index)
        .queue(name)
        .work(async () => {}, {
          concurrency,
          onEvent: ({ error, type }) => {
            if (type === "completed") onCompleted();
            else if (error !== undefined) countError(error);
          },
        }),
    async workByRequests(index, onCompleted) {
      const [agent, routes] = [agentAt(index), `${urls[0]}/v1/jobs`];
      const running = runJobs(async () => {
        const terms = { queue: name, ttl: "30s" };
        const { job } = await post<{ job: { claim: string } | null }>(
          agent,
          `${routes}/claim`,
          terms,
        );
        if (job !== null) await post(agent, `${routes}/complete`, { claim: job.claim });
        return job !== null;
      }, onCompleted);
      return { close: () => running };
    },
  };
}

async function connectBullMq(name: string, url: string): Promise<JobQueue> {
  const { Queue, Worker } = await import("bullmq");
  const { Redis } = await import("ioredis");
  const { hostname, port } = new URL(url);
  const connection = { host: hostname, port: Number(port) };
  const queue = new Queue(name, { connection });
  // BullMQ requires this option of a worker's client.
  const clientAt = clientPool(() => new Redis({ ...connection, maxRetriesPerRequest: null }));
  // Balsa deletes completed jobs too.
  const opts = { removeOnComplete: true };
  return {
    add: (value) => queue.add("job", value, opts),
    addWithId: (value, jobId) => queue.add("job", value, { ...opts, jobId }),
    addAll: (values) => queue.addBulk(values.map((data) => ({ name: "job", data, opts }))),
    addNamed: (ids) =>
      queue.addBulk(ids.map((jobId) => ({ name: "job", data: nextJob(), opts: { jobId } }))),
    isWaiting: async (id) => (await (await queue.getJob(id))?.getState()) === "waiting",
    countWaiting: async () =>
      (await queue.getJobCounts("waiting", "delayed", "active", "failed")).waiting,
    cancel: async (id) => (await queue.remove(id)) === 1,
    async work(index, concurrency, onCompleted) {
      const worker = new Worker(name, async () => {}, { connection: clientAt(index), concurrency });
      worker.on("completed", onCompleted).on("error", countError);
      await worker.waitUntilReady();
      return worker;
    },
    async workByRequests(index, onCompleted) {
      const worker = new Worker(name, null, { connection: clientAt(index) });
      await worker.waitUntilReady();
      const running = runJobs(async () => {
        const token = crypto.randomUUID();
        const job = await worker.getNextJob(token, { block: false });
        await job?.moveToCompleted(null, token, false);
        return job !== undefined;
      }, onCompleted);
      return { close: () => running.then(() => worker.close()) };
    },
  };
}

async function drain(queue: JobQueue, load: Drain): Promise<LoadReport> {
  const { jobs } = load;
  errors = 0;
  for (let left = jobs; left > 0; left -= ADDED_AT_ONCE) {
    const length = Math.min(left, ADDED_AT_ONCE);
    await queue.addAll(Array.from({ length }, nextJob));
  }
  let left = jobs;
  const drained = Promise.withResolvers<void>();
  const onCompleted = (): void => {
    if (--left === 0) drained.resolve();
  };
  const start = (index: number): Promise<QueueWorker> =>
    load.kind === "drain"
      ? queue.work(index, load.concurrency, onCompleted)
      : queue.workByRequests(index, onCompleted);
  const workers = await Promise.all(Array.from({ length: load.workers }, (_, at) => start(at)));
  // The measurement excludes the workers' start, and the jobs that completed during it.
  const [operations, stop] = [left, startStopwatch()];
  await drained.promise;
  const metrics = stop(operations);
  await Promise.all(workers.map((worker) => worker.close()));
  return { operations, errors, metrics };
}

/** Makes `operations` calls. Each caller makes its next one when the previous one has returned. */
async function runCalls(
  callers: number,
  operations: number,
  call: () => Promise<unknown>,
): Promise<LoadReport> {
  let left = operations;
  const stop = startStopwatch();
  const runCaller = async (): Promise<void> => {
    while (left-- > 0) await call();
  };
  await Promise.all(Array.from({ length: callers }, runCaller));
  return { operations, errors: 0, metrics: stop(operations) };
}

const choice = readChoice();
const connect = (name: string): Promise<JobQueue> =>
  choice.library === "balsa"
    ? connectBalsa(name, choice.root, choice.urls)
    : connectBullMq(name, choice.urls[0] ?? "");
const worked = await connect("bench");
const growing = await connect("adds");
const backlog = await connect("backlog");
let [backlogJobs, lookups] = [0, 0];

const newId = (): string => `job-${backlogJobs++}`;
const nextId = (): string => `job-${(++lookups * STRIDE) % backlogJobs}`;

function runLoad(load: QueueLoad): Promise<LoadReport> {
  switch (load.kind) {
    case "drain":
    case "drainByRequests":
      return drain(worked, load);
    case "add":
      return runCalls(load.callers, load.jobs, () => growing.add(nextJob()));
    case "addWithId":
      return runCalls(load.callers, load.jobs, () =>
        growing.addWithId(nextJob(), crypto.randomUUID()),
      );
    case "fill":
      return runCalls(1, Math.ceil(load.jobs / ADDED_AT_ONCE), () =>
        backlog.addNamed(Array.from({ length: ADDED_AT_ONCE }, newId)),
      );
    case "get":
      return runCalls(1, load.jobs, async () => ok(await backlog.isWaiting(nextId())));
    case "counts":
      return runCalls(1, load.jobs, async () => ok(await backlog.countWaiting()));
    case "cancel":
      return runCalls(1, load.jobs, async () => ok(await backlog.cancel(nextId())));
  }
}

await serveLoads(runLoad);
