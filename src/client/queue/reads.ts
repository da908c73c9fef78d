/** Reads jobs and queues, and converts them from the form of the HTTP API. */
import type { Failure } from "../../model/queue/failures";
import { JOB_STATES } from "../../model/queue/requests";
import type { Calls } from "../calls/calls";
import type { CallOptions } from "../http/call";
import { invalidRequestError } from "../http/error-mapping";
import { type ApiRequest, jsonRequest } from "../http/requests";
import { explainOldNode } from "../keys/old-nodes";
import { isObject, type Shape } from "../model/checks";
import {
  isJobsAnswer,
  isQueuesAnswer,
  type JobAnswer,
  type QueueAnswer,
  type QueuesAnswer,
} from "../model/responses";
import { decodeItem, type StoredValue } from "../model/values";
import { prefixAccess } from "../order/call-index";
import type { JobPageOptions } from "./options";
import type { QueueRef } from "./requests";

/** The number of jobs in each state, at one revision. */
export interface QueueCounts {
  /** Jobs that were added without a delay and wait for a worker. */
  readonly ready: number;
  /** Jobs with a delay or a backoff that no worker has claimed, even if they are due. */
  readonly delayed: number;
  /** Claimed jobs, including those of dead workers until another worker releases them. */
  readonly active: number;
  readonly dead: number;
}

/** A job as `get` and `list` return it. If its last attempt has failed, it also has that error. */
export interface JobStatus<Value = StoredValue> extends Partial<Failure> {
  readonly id: string;
  /** The revision at which the job was added. A later job with this ID has a greater one. */
  readonly revision: number;
  readonly state: keyof QueueCounts;
  readonly value: Value;
  /** The attempts that the job has used, including one that is running. */
  readonly attempts: number;
  /** The wall time from which a delayed job may run, in ms since the epoch. */
  readonly dueAtMs?: number;
  /** The wall time since which a ready job has waited for a worker. */
  readonly readyAtMs?: number;
  /** It is absent if it is 0. */
  readonly priority?: number;
  /** Where an active job runs. */
  readonly host?: string;
  readonly pid?: number;
  /** When an active job started. It is absent for 5 s, unless the job reports progress. */
  readonly startedAtMs?: number;
  readonly progress?: StoredValue;
  /** Present if the worker of an active job is dead. The next claim releases the job. */
  readonly isOrphaned?: true;
  /** The time that an HTTP worker has left for an active job. */
  readonly expiresInMs?: number;
}

export interface JobPage {
  readonly items: readonly JobStatus[];
  /** The `cursor` of the next page, or null after the last one. */
  readonly next_cursor: string | null;
}

export interface WorkerStatus {
  readonly id: string;
  /** How many jobs the worker has claimed. */
  readonly active: number;
  /** False if its lease has ended, and no other worker has released its jobs yet. */
  readonly isAlive: boolean;
  /** The time until the claim of an HTTP worker expires. */
  readonly expiresInMs?: number;
  /** Where it runs. These are absent in a browser, and if it has joined at a full quota. */
  readonly host?: string;
  readonly pid?: number;
}

export interface QueueStatus {
  readonly name: string;
  readonly counts: QueueCounts;
  readonly isPaused: boolean;
  readonly workers: readonly WorkerStatus[];
  /** The wall time at which the oldest waiting job was added or became due, or null if none has. */
  readonly waitingSinceMs: number | null;
  /** The wall time at which the oldest job of a live worker was claimed, or null if none runs. */
  readonly runningSinceMs: number | null;
}

/** Returns a job in any state, including a completed one that is kept. It takes no turn. */
export async function readJob(
  { calls, name }: QueueRef,
  query: { readonly id: string; readonly keys_only?: true; readonly revision?: number | undefined },
  options: CallOptions,
): Promise<JobAnswer | null> {
  const request = { path: "/v1/jobs", query: { queue: name, ...query } };
  return (await read(calls, request, isJobsAnswer, options)).items[0] ?? null;
}

/** With `keysOnly`, the jobs have no values, so that large ones do not enlarge the page. */
export async function readJobPage(
  queue: QueueRef,
  options: JobPageOptions & { readonly keysOnly?: true },
): Promise<JobPage> {
  const state = options.state ?? "ready";
  if (!JOB_STATES.includes(state)) {
    throw invalidRequestError("state must be ready, delayed, retrying, active or dead");
  }
  const position = { limit: options.limit ?? undefined, cursor: options.cursor || undefined };
  const query = { queue: queue.name, state, ...position, keys_only: options.keysOnly };
  const { items, next_cursor } = await readInTurn(queue, options, (left) =>
    read(queue.calls, { path: "/v1/jobs", query }, isJobsAnswer, left),
  );
  return { items: items.map(toJobStatus), next_cursor };
}

/** With `countsOnly`, the node does not list the workers. */
export async function readStatus(
  queue: QueueRef,
  options: CallOptions,
  countsOnly?: true,
): Promise<QueueStatus> {
  const request = { path: "/v1/queues", query: { queue: queue.name, counts_only: countsOnly } };
  const hasItem = (part: unknown): part is { readonly items: readonly [QueueAnswer] } =>
    isQueuesAnswer(part) && isObject(part.items[0]);
  const { items } = await readInTurn(queue, options, (left) =>
    read(queue.calls, request, hasItem, left),
  );
  return toQueueStatus(items[0]);
}

export type QueueRange = {
  readonly prefix: string;
  readonly search: string | undefined;
  readonly cursor: string | undefined;
  readonly limit: number;
  readonly counts_only: true | undefined;
};

/** Reads a page of the queues that are in use, and that the account may read. */
export const readQueuePage = (
  calls: Calls,
  query: QueueRange,
  options: CallOptions,
): Promise<QueuesAnswer> => read(calls, { path: "/v1/queues", query }, isQueuesAnswer, options);

/** Reads after this client's earlier calls on the queue. */
const readInTurn = <Result>(
  { keyCalls, name }: QueueRef,
  { signal, timeoutMs }: CallOptions,
  send: (options: CallOptions) => Promise<Result>,
): Promise<Result> => keyCalls.read([prefixAccess(`${name}/`)], { signal, timeoutMs }, send);

async function read<Data>(
  calls: Calls,
  request: ApiRequest,
  shape: Shape<Data>,
  options: CallOptions,
): Promise<Data> {
  try {
    const call = { retryPolicy: "read", shape, send: jsonRequest(request) } as const;
    return (await calls.run(call, options)).data;
  } catch (error) {
    throw explainOldNode(calls, error);
  }
}

export function toJobStatus(job: JobAnswer): JobStatus {
  const { attempts, id, revision, state, value } = decodeItem(job);
  const details = {
    priority: job.priority || undefined,
    dueAtMs: job.due_at_ms,
    readyAtMs: job.ready_at_ms,
    ...failureOf(job),
    host: job.host,
    pid: job.pid,
    startedAtMs: job.started_at_ms,
    progress: job.progress,
    isOrphaned: job.orphaned,
    expiresInMs: job.expires_in_ms,
  };
  return withoutUndefined({ id, revision, state, value, attempts, ...details }) as JobStatus;
}

export function failureOf(job: JobAnswer): Partial<Failure> {
  const { causes, code, error, failed_at_ms: failedAtMs, name, stack } = job;
  return withoutUndefined({ error, failedAtMs, name, code, stack, causes });
}

export const toQueueStatus = (queue: QueueAnswer): QueueStatus => ({
  name: queue.queue,
  counts: queue.counts,
  isPaused: queue.paused,
  workers: (queue.workers ?? []).map(({ alive, expires_in_ms: expiresInMs, ...worker }) => ({
    ...worker,
    isAlive: alive,
    ...(expiresInMs !== undefined && { expiresInMs }),
  })),
  waitingSinceMs: queue.waiting_since_ms,
  runningSinceMs: queue.running_since_ms ?? null,
});

export const withoutUndefined = (fields: object): object =>
  Object.fromEntries(Object.entries(fields).filter(([, field]) => field !== undefined));
