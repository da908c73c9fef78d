/** What the command line and the dashboard show of a queue. */
import type { Client } from "../client";
import type { CallOptions } from "../http/call";
import type { ListedKey } from "../model/responses";
import type { ErrorSummary, Failure } from "../queue/dead-letter";
import type { DeadLetter, QueueCounts } from "../queue/queue";
import { type QueueStore, TIME_DIGITS } from "../queue/store";

/** How many keys of workers, and of claims, are read for one queue. */
const LISTED_KEYS_MAX = 10_000;
/** How many keys are read to find the first job of a folder. */
const HEAD_KEYS = 10;
const QUEUES_AT_ONCE = 4;

export interface WorkerStatus {
  readonly id: string;
  /** How many jobs the worker has claimed. */
  readonly active: number;
  /** False if its lease has ended, and no other worker has released its jobs yet. */
  readonly isAlive: boolean;
}

export interface QueueStatus {
  readonly name: string;
  readonly counts: QueueCounts;
  readonly workers: readonly WorkerStatus[];
  /** The wall time at which the oldest waiting job was added or became due, or null if none has. */
  readonly waitingSinceMs: number | null;
}

/** Whether a key in the folder `workers` was written by a worker of this queue. */
export const isWorkerKey = (store: QueueStore, { key, lease, value }: ListedKey): boolean =>
  value === null && lease !== undefined && !key.includes("/", store.key("workers").length);

/** Reads a queue's status. The cost does not depend on its backlog. */
export async function readQueueStatus(
  client: Client,
  name: string,
  options: CallOptions,
): Promise<QueueStatus> {
  const queue = client.queue(name);
  const [counts, workers, ...timesMs] = await Promise.all([
    queue.counts(options),
    readWorkers(queue.store, options),
    readFirstTime(queue.store, "ready", options),
    readFirstTime(queue.store, "delayed", options),
  ]);
  const sinceMs = Math.min(...timesMs);
  return { name, counts, workers, waitingSinceMs: Number.isFinite(sinceMs) ? sinceMs : null };
}

/** Reads the status of several queues, a few at a time. */
export async function readQueueStatuses(
  client: Client,
  names: readonly string[],
  options: CallOptions,
): Promise<QueueStatus[]> {
  const statuses: QueueStatus[] = [];
  for (let index = 0; index < names.length; index += QUEUES_AT_ONCE) {
    const group = names.slice(index, index + QUEUES_AT_ONCE);
    const reads = group.map((name) => readQueueStatus(client, name, options));
    statuses.push(...(await Promise.all(reads)));
  }
  return statuses;
}

/** Returns the time of the first job in a folder, or infinity if there is none that is due. */
async function readFirstTime(store: QueueStore, folder: "ready" | "delayed", options: CallOptions) {
  const range = { prefix: store.waitingPrefix(folder), keysOnly: true, limit: HEAD_KEYS };
  for (const item of await take(store.list({ ...options, ...range }), HEAD_KEYS)) {
    const [position] = store.split(folder, item) ?? [];
    if (position === undefined) continue;
    const atMs = Number(position.slice(0, TIME_DIGITS));
    if (folder === "ready" || atMs <= store.client.calls.runtime.wallMs()) return atMs;
  }
  return Number.POSITIVE_INFINITY;
}

async function readWorkers(store: QueueStore, options: CallOptions): Promise<WorkerStatus[]> {
  const read = (folder: "active" | "workers") =>
    take(store.list({ ...options, prefix: store.key(folder) }), LISTED_KEYS_MAX);
  const claims = new Map<string, number>();
  for (const item of await read("active")) {
    const [id, entry] = store.parse("active", item);
    if (entry !== null) claims.set(id, (claims.get(id) ?? 0) + 1);
  }
  // The workers are read last, so that one that has just joined does not appear lost.
  const keys = (await read("workers")).filter((item) => isWorkerKey(store, item));
  const alive = new Set(keys.map(({ key }) => key.slice(store.key("workers").length)));
  const ids = new Set([...alive, ...claims.keys()]);
  return [...ids].map((id) => ({ id, active: claims.get(id) ?? 0, isAlive: alive.has(id) }));
}

/** Returns the first `limit` dead letters of a queue, by ID. */
export async function firstDeadLetters(
  client: Client,
  name: string,
  limit: number,
  options: CallOptions,
): Promise<{ readonly letters: readonly DeadLetter[]; readonly hasMore: boolean }> {
  const letters = await take(client.queue(name).deadLetters.list(options), limit + 1);
  return { letters: letters.slice(0, limit), hasMore: letters.length > limit };
}

function describeError({ code, message, name }: ErrorSummary): string {
  const text = name === undefined || name === message ? message : `${name}: ${message}`;
  return code === undefined ? text : `${text} (${code})`;
}

/** Returns a dead letter's error, stack and causes as lines of text. They are not escaped. */
export function describeFailure(letter: Failure): string {
  const { causes = [], error, name, stack = "" } = letter;
  // Most runtimes start a stack with the name and the message.
  const frames = `${stack}`.replace(`${name}: ${error}\n`, "");
  return [
    describeError({ ...letter, message: error }),
    ...(frames === "" ? [] : [frames]),
    ...causes.map((cause) => `caused by ${describeError(Object(cause))}`),
  ].join("\n");
}

async function take<Item>(items: AsyncIterable<Item>, count: number): Promise<Item[]> {
  const taken: Item[] = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}
