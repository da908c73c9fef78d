/** Waits for the end of a job, with a subscription that the node ends after its result. */
import { fromBase64 } from "../../base/bytes";
import type { Failure } from "../../model/queue/failures";
import type { CallOptions } from "../http/call";
import { unsentError } from "../http/error-mapping";
import { anySignal } from "../http/signals";
import { jobAccess } from "../keys/job-operations";
import { BalsaError } from "../model/errors";
import { TIMER_MS_MAX } from "../model/limits";
import type { JobAnswer, ResultEvent } from "../model/responses";
import type { StoredValue } from "../model/values";
import { failureOf, withoutUndefined } from "./reads";
import { type QueueRef, subscribe } from "./requests";

/** How a job has ended. */
export type JobResult<Result = StoredValue> = { readonly id: string; readonly attempts: number } & (
  | {
      readonly state: "completed";
      readonly completedAtMs: number;
      /** What the handler returned. */
      readonly result?: Result;
      /** Why the result could not be stored. The job is completed nevertheless. */
      readonly resultError?: string;
    }
  | ({ readonly state: "dead" } & Failure)
);

/** Waits until a job is completed, dead or gone. */
export async function waitForResult(
  queue: QueueRef,
  id: string,
  { signal, timeoutMs = Number.POSITIVE_INFINITY }: CallOptions,
): Promise<JobResult | null> {
  const { runtime } = queue.calls;
  const ended = new AbortController();
  const stop = anySignal(runtime, ended.signal, signal);
  const cancelTimer =
    timeoutMs > TIMER_MS_MAX ? null : runtime.after(timeoutMs, () => ended.abort());
  try {
    const job = await followJob(queue, id, stop);
    if (job !== undefined) return job && toJobResult(job);
  } catch (error) {
    if (!stop.aborted) throw error;
  } finally {
    cancelTimer?.();
    ended.abort();
  }
  const code = signal?.aborted ? "aborted" : "no_answer";
  const detail = `the job ${id} of the queue ${queue.name} has not ended yet`;
  throw new BalsaError(code, {
    ...unsentError(code, detail, !signal?.aborted).facts,
    outcome: null,
  });
}

/** Returns undefined if the signal is aborted first. */
async function followJob(
  queue: QueueRef,
  id: string,
  signal: AbortSignal,
): Promise<JobAnswer | null | undefined> {
  const { calls, keyCalls, name } = queue;
  /** With it, a new subscription does not mistake a later job with this ID for the awaited one. */
  let revision: number | undefined;
  const events = subscribe(queue, { signal, fields: () => ({ job: id, revision }) });
  const readNext = async () => {
    let next = await events.next();
    while (next.value?.event === "progress") next = await events.next();
    return next.value;
  };
  try {
    // The call keeps its turn only until the node has found the job.
    let event = await keyCalls.read([jobAccess(name, id)], { signal }, readNext);
    for (; event; event = await readNext()) {
      const payload = Object(calls.readJson(event.data));
      if (event.event === "result") return (payload as ResultEvent).job;
      revision ??= payload.revision;
    }
    return undefined;
  } finally {
    await events.return();
  }
}

export function toJobResult(job: JobAnswer): JobResult {
  const { attempts, completed_at_ms: completedAtMs, id, state } = job;
  const outcome = { completedAtMs, ...resultOf(job), ...failureOf(job) };
  return withoutUndefined({ id, state, attempts, ...outcome }) as JobResult;
}

function resultOf(job: JobAnswer): { readonly result?: unknown; readonly resultError?: unknown } {
  if (!("encoding" in job)) return { result: job.result, resultError: job.result_error };
  const result = fromBase64(String(job.result));
  return result === null ? { resultError: "its record is not valid base64" } : { result };
}
