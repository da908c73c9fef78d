/**
 * The requests that wait for a queue. Each keeps an ordinary watch open, so it has the budgets and
 * the rights of one, and ends when the node lags or stops.
 */
import {
  compacted,
  connectionClosed,
  forbidden,
  noLeader,
  RequestError,
  shuttingDown,
} from "../../../model/errors";
import { queueKey } from "../../../model/queue/keys";
import type { JobInfo, Wake, WorkerMessage } from "../../../model/queue/requests";
import type { ResponseOf } from "../../../model/request";
import type { ServiceRequestOf } from "../../../model/service-request";
import { type Revision, revision } from "../../../model/types";
import type { WatchMessage } from "../../../model/watch";
import type { Caller, Handlers } from "../caller";

export const waitHandlers: Handlers<"followQueue" | "awaitJob"> = {
  async followQueue(caller, request, timeoutMs) {
    const { max, queue, sink, worker } = request;
    let stopWaking = () => {};
    let isOver = false;
    const onMessage = (message: WatchMessage): boolean => {
      isOver ||= message.kind === "end";
      if (isOver) stopWaking();
      // The node reports changes of the worker's key too, together with those of its claims.
      return message.kind === "changes" || sink(message);
    };
    const spans = [{ key: queueKey(queue, "workers", worker), end: null }];
    const watched = {
      kind: "watch",
      spans,
      from: null,
      wantsPrevious: false,
      sink: onMessage,
    } as const;
    const watch = await caller.run(watched, timeoutMs);
    const wake = (message: Wake): void => {
      // The watch checks only the right to read.
      if (caller.refusal(request) === null) return void sink(message);
      watch.cancel();
      onMessage({ kind: "end", reason: "forbidden" });
    };
    if (!isOver) stopWaking = caller.environment.node.waitForJobs(queue, { worker, max, wake });
    return {
      ...watch,
      cancel: () => {
        stopWaking();
        watch.cancel();
      },
    };
  },

  async awaitJob(caller, request, timeoutMs) {
    const { id, queue, waitMs, withValue } = request;
    const dueMs = caller.environment.clock.nowMs() + waitMs;
    const query = { kind: "job", queue, id, withValue, consistency: "linearizable" } as const;
    let { addedAt } = request;
    let at: Revision | null = null;
    for (let isFirst = true; ; isFirst = false) {
      // The job is read as it was at its change, because a later job may take its ID at once.
      const found: ResponseOf<"job"> = await readEnd(caller, query, at, timeoutMs);
      if (
        found.addedAt === 0 ||
        found.job !== null ||
        (addedAt ?? found.addedAt) !== found.addedAt
      ) {
        return { ...found, job: isAwaited(found.job, addedAt) ? found.job : null };
      }
      found.release?.();
      if (isFirst) request.onWaiting?.(found.addedAt);
      addedAt = found.addedAt;
      const change = await nextChange(caller, request, found.revision, dueMs, timeoutMs);
      if (change === "timeout") return caller.run(query, timeoutMs);
      at = change;
    }
  },
};

/** Reads at the current revision if `at` is null or compacted. */
async function readEnd(
  caller: Caller,
  query: ServiceRequestOf<"job">,
  at: Revision | null,
  timeoutMs: number,
) {
  const current = { ...query, onlyIfEnded: true };
  if (at === null) return caller.run(current, timeoutMs);
  return caller
    .run({ ...current, consistency: "stale", revision: at }, timeoutMs)
    .catch((error: unknown) => {
      if (!isCompacted(error)) throw error;
      return caller.run(current, timeoutMs);
    });
}

/** A record from before the awaited job, and a job from after it, have only the same ID. */
function isAwaited(job: JobInfo | null, addedAt: number | undefined): boolean {
  if (job === null || addedAt === undefined) return true;
  return job.state === "completed" ? job.stateRevision > addedAt : job.revision === addedAt;
}

/**
 * Returns the next revision that changes the job's value or dead letter, or null if it is
 * compacted.
 */
async function nextChange(
  caller: Caller,
  { id, onProgress, queue }: ServiceRequestOf<"awaitJob">,
  after: Revision,
  dueMs: number,
  timeoutMs: number,
): Promise<Revision | null | "timeout"> {
  const listener = new WakeListener(caller);
  let changedAt: Revision | null = null;
  const sink = (message: WatchMessage): boolean => {
    if (message.kind === "progress") onProgress?.(message);
    if (message.kind !== "changes") return listener.sink(message);
    changedAt ??= message.revision;
    return listener.sink({ kind: "wake", reason: "jobs", revision: message.revision });
  };
  const spans = (["jobs", "dead"] as const).map((folder) => ({
    key: queueKey(queue, folder, id),
    end: null,
  }));
  try {
    const from = revision(after + 1);
    const watch = await caller.run(
      { kind: "watch", spans, from, wantsPrevious: false, sink },
      timeoutMs,
    );
    return (await listener.next(dueMs).finally(() => watch.cancel())) ? changedAt : "timeout";
  } catch (error) {
    if (isCompacted(error)) return null;
    throw error;
  }
}

const isCompacted = (error: unknown): boolean =>
  error instanceof RequestError && error.code === "compacted";

/** Lets a request wait for the next wake. One that arrives in between is not lost. */
export class WakeListener {
  #isWoken = false;
  #error: RequestError | null = null;
  #resume: () => void = () => {};

  constructor(private readonly caller: Caller) {}

  readonly sink = (message: WorkerMessage): boolean => {
    if (message.kind === "progress") return true;
    if (message.kind === "end") this.#error = errorOfEnd(message);
    this.#isWoken = true;
    this.#resume();
    return true;
  };

  /** Returns false at `dueMs`. Throws if the watch has ended, or the client has disconnected. */
  async next(dueMs: number): Promise<boolean> {
    const { clock } = this.caller.environment;
    const signal = this.caller.options.connection?.signal;
    const leftMs = dueMs - clock.nowMs();
    if (!this.#isWoken && !signal?.aborted && leftMs > 0) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const resume = () => resolve();
      const timer = Number.isFinite(leftMs) ? clock.setTimeout(resume, leftMs) : null;
      this.#resume = resume;
      signal?.addEventListener("abort", resume);
      await promise;
      signal?.removeEventListener("abort", resume);
      if (timer !== null) clock.clearTimeout(timer);
    }
    if (signal?.aborted) throw connectionClosed("read");
    if (this.#error !== null) throw this.#error;
    const wasWoken = this.#isWoken && leftMs > 0;
    this.#isWoken = false;
    return wasWoken;
  }
}

function errorOfEnd(end: Extract<WatchMessage, { kind: "end" }>): RequestError {
  switch (end.reason) {
    case "compacted":
      return compacted("the awaited revision is compacted", end.compactedRevision);
    case "overloaded":
      return end.error;
    case "forbidden":
      return forbidden();
    case "shutting_down":
      return shuttingDown();
    case "lagging":
    case "too_slow":
      return noLeader("this node lags behind the leader; use another node");
  }
}
