/** Claims the jobs of a queue and runs them. */

import type { Calls } from "../calls/calls";
import type { CallOptions } from "../http/call";
import { pause } from "../http/runtime";
import { anySignal, onAbort } from "../http/signals";
import { withFullKey } from "../keys/scope";
import { type Emit, failure, type JobEventType, messageOf } from "../model/events";
import { TIMER_MS_MAX } from "../model/limits";
import type { StoredValue } from "../model/values";
import type { Claim, ClaimStore, Disposition, WaitingEntry } from "./claims";
import {
  checkedDelay,
  type JobHandler,
  type WorkerOptions,
  type WorkerSettings,
  workerSettings,
} from "./options";
import { retry, WorkerSession } from "./worker-session";

/** The most jobs that one transaction claims. Each counts as three of its 128 operations. */
const CLAIMS_MAX = 32;
/** The most jobs, beyond those that it needs, among which a worker chooses under contention. */
const SPREAD_MAX = 128;
/** A worker that waits for a delayed job rereads its wall clock this often, in case it was set. */
const CLOCK_CHECK_MS = 60_000;

/** A running worker. It survives outages and restores, and keeps the process alive until closed. */
export class QueueWorker {
  private readonly calls: Calls;
  private readonly settings: WorkerSettings;
  private readonly emit: Emit;
  private readonly closing = new AbortController();
  /** Includes handlers that have lost their claims but have not returned yet. */
  private readonly running = new Set<Promise<void>>();
  /** @internal */
  private session: WorkerSession | null = null;
  private stopped: Promise<void> = Promise.resolve();
  /**
   * How many extra jobs at the head of the queue the worker chooses among. It grows when another
   * worker wins a job, so that busy workers do not all compete for the first one.
   */
  private spread = 0;
  /**
   * Jobs that were running when a worker died become due together. If they always ran together, one
   * that kills workers would use up the attempts of all. So a worker runs one suspect at a time.
   */
  private isRunningSuspect = false;

  /** @internal */
  constructor(
    private readonly store: ClaimStore,
    private readonly handler: JobHandler<StoredValue>,
    private readonly options: WorkerOptions,
  ) {
    this.calls = store.client.calls;
    this.settings = workerSettings(options);
    this.emit = this.calls.emitter(options);
  }

  /** The number of jobs that this worker is running. */
  get active(): number {
    return this.running.size;
  }

  /**
   * Stops claiming jobs and waits for the running ones. After `timeoutMs` (default: no limit), or
   * when `signal` is aborted, it aborts their signals and releases them to other workers.
   *
   * @example
   * const worker = await client.queue("mail").work((job) => console.log(job.value));
   * await worker.close({ timeoutMs: 30_000 });
   */
  async close(options: CallOptions = {}): Promise<void> {
    this.calls.checkOptions("worker.close", options);
    const { signal, timeoutMs = Number.POSITIVE_INFINITY } = options;
    if (timeoutMs !== Number.POSITIVE_INFINITY) checkedDelay("timeoutMs", timeoutMs);
    this.closing.abort();
    this.session?.wake();
    const drained = new AbortController();
    void this.stopped.then(() => Promise.all(this.running)).then(() => drained.abort());
    const stop = anySignal(this.calls.runtime, drained.signal, signal);
    for (let leftMs = timeoutMs; leftMs > 0 && !stop.aborted; leftMs -= TIMER_MS_MAX) {
      await pause(this.calls.runtime, Math.min(leftMs, TIMER_MS_MAX), stop);
    }
    await this.session?.leave();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Joins the queue. Later failures are reported as events and retried.
   *
   * @internal
   */
  async start({ signal, timeoutMs }: CallOptions): Promise<this> {
    this.stopped = this.run(await this.join({ signal, timeoutMs }));
    return this;
  }

  private async join(bounds: CallOptions): Promise<WorkerSession> {
    const { onEvent, ttlMs } = this.options;
    const session = await WorkerSession.open(this.store, { ...bounds, onEvent, ttlMs });
    this.session = session;
    const message = `joined with the lease ${session.leaseId}`;
    this.emit({ source: "worker", type: "joined", name: this.store.name, message });
    return session;
  }

  /** Serves one session after another, until the worker is closed. */
  private async run(first: WorkerSession): Promise<void> {
    const { signal } = this.closing;
    for (let session = first; ; ) {
      try {
        await this.serve(session);
        await Promise.all(this.running);
        return await session.leave();
      } catch (error) {
        if (signal.aborted) return;
        this.emit({ source: "worker", type: "lost", name: this.store.name, ...failure(error) });
      }
      await session.leave();
      const retrying = { store: this.store, emit: this.emit, signal };
      const next = await retry(retrying, (bounds) => this.join(bounds)).catch(() => null);
      // Only closing ends the retries.
      if (next === null) return;
      session = next;
    }
  }

  /** Returns when the worker is closing. Throws when the session is lost. */
  private async serve(session: WorkerSession): Promise<void> {
    /** When a job may be available. A job that is added meanwhile wakes the worker earlier. */
    let dueAtMs = 0;
    while (!this.closing.signal.aborted) {
      session.signal.throwIfAborted();
      const waitMs =
        session.hasNewJobs || dueAtMs === 0 ? 0 : dueAtMs - this.calls.runtime.wallMs();
      const hasSlot = this.running.size < this.settings.concurrency;
      if (session.deadWorkers.size > 0) await this.recover(session);
      else if (hasSlot && waitMs <= 0) dueAtMs = await this.claimJobs(session);
      else if (hasSlot && Number.isFinite(waitMs)) {
        await session.sleep(Math.min(waitMs, CLOCK_CHECK_MS));
      } else await session.sleep(null);
    }
  }

  /** Starts the jobs that are due. Returns the wall time at which to look again, or 0 for now. */
  private async claimJobs(session: WorkerSession): Promise<number> {
    const { store } = this;
    const wanted = Math.min(CLAIMS_MAX, this.settings.concurrency - this.running.size);
    const limit = wanted + this.spread;
    const { entries, revision } = await session.retry((bounds) => store.readHead(limit, bounds));
    session.markRead(revision);
    const nowMs = this.calls.runtime.wallMs();
    const suspect = this.isRunningSuspect ? null : entries.find(({ isSuspect }) => isSuspect);
    const eligible = entries.filter((entry) => !entry.isSuspect || entry === suspect);
    const due = eligible.filter(({ dueAtMs }) => dueAtMs <= nowMs).slice(0, limit);
    if (due.length === 0 || this.closing.signal.aborted) {
      this.spread = 0;
      return eligible[0]?.dueAtMs ?? Number.POSITIVE_INFINITY;
    }
    const chosen = this.choose(due, wanted);
    const claims = await session.retry((bounds) => store.claim(session.id, chosen, bounds));
    if (claims === null) session.onKeyDeleted();
    session.signal.throwIfAborted();
    const hasLostRace = (claims?.length ?? 0) < chosen.length;
    this.spread = hasLostRace
      ? Math.min(SPREAD_MAX, 2 * this.spread + wanted)
      : Math.floor(this.spread * 0.9);
    for (const claim of claims ?? []) this.startJob(session, claim, claim.id === suspect?.id);
    return 0;
  }

  private startJob(session: WorkerSession, claim: Claim, isSuspect: boolean): void {
    this.isRunningSuspect ||= isSuspect;
    const run = this.runJob(session, claim).finally(() => {
      this.running.delete(run);
      if (isSuspect) {
        this.isRunningSuspect = false;
        // Another suspect may be waiting, which no event would announce.
        this.session?.markRead(0);
      }
      this.session?.wake();
    });
    this.running.add(run);
  }

  /** Returns `count` of the entries at random, in their order. */
  private choose(entries: readonly WaitingEntry[], count: number): readonly WaitingEntry[] {
    let missing = count;
    return entries.filter((_, index) => {
      const isChosen = this.calls.runtime.random() * (entries.length - index) < missing;
      if (isChosen) missing--;
      return isChosen;
    });
  }

  /** Runs one attempt and records its result. It never throws. */
  private async runJob(session: WorkerSession, claim: Claim): Promise<void> {
    const { store } = this;
    try {
      const key = store.key("jobs", claim.id);
      const item = await session.retry((bounds) => store.client.get(key, bounds));
      session.assertKept();
      // A job whose value was deleted by hand has nothing left to run.
      const failed = item && (await this.callHandler(session, claim, item.value));
      session.assertKept();
      const next: Disposition = failed ? this.afterFailure(claim, failed.error) : COMPLETED;
      if (!(await session.retry((bounds) => store.finish(claim, next, bounds)))) {
        session.onKeyDeleted();
        session.assertKept();
      }
      this.report(next.type, claim, failed);
    } catch (error) {
      this.report("abandoned", claim, { error });
    }
  }

  /** Returns the handler's error, or null if it succeeded. */
  private async callHandler(session: WorkerSession, claim: Claim, value: StoredValue) {
    const { id, attempts: attempt, revision: token } = claim;
    this.report("started", claim, null);
    // Each job has its own signal, so that its listeners do not pile up on that of the session.
    const lost = new AbortController();
    const abort = () => lost.abort(session.signal.reason);
    if (session.signal.aborted) abort();
    const forget = onAbort(this.calls.runtime, session.signal, abort);
    try {
      const conditions = this.store.conditionsOf(claim).map(withFullKey);
      const job = { id, value, attempt, token, claim: conditions };
      await this.handler(job, lost.signal);
      return null;
    } catch (error) {
      return { error };
    } finally {
      forget();
    }
  }

  /** Ends the claims of dead workers. Each counts as a failure, as the job may be the cause. */
  private async recover(session: WorkerSession): Promise<void> {
    const { store } = this;
    const error = new Error("the worker died, was closed or lost its lease while running the job");
    for (const worker of session.deadWorkers) {
      session.deadWorkers.delete(worker);
      for (const claim of await session.retry((bounds) => store.readOrphans(worker, bounds))) {
        // After an ordinary crash, the jobs run in parallel again.
        const isSuspect = claim.attempts >= Math.min(2, this.settings.maxAttempts - 1);
        const next = this.afterFailure(claim, error, isSuspect);
        const isRecovered = await session.retry((bounds) => store.recover(claim, next, bounds));
        if (isRecovered) this.report(next.type, claim, { error });
      }
    }
  }

  private afterFailure({ attempts }: Claim, cause: unknown, isSuspect = false): Disposition {
    const { backoffMs, maxAttempts, maxBackoffMs } = this.settings;
    if (attempts >= maxAttempts) return { type: "dead", error: messageOf(cause) };
    // The jitter separates jobs that failed together. The exponent is capped, as 0 × ∞ is NaN.
    const factor = 2 ** Math.min(attempts - 1, 64) * (1 + this.calls.runtime.random() / 4);
    return { type: "failed", isSuspect, delayMs: Math.min(maxBackoffMs, backoffMs * factor) };
  }

  private report(type: JobEventType, claim: Claim, failed: { error: unknown } | null): void {
    const { id, attempts: attempt } = claim;
    const cause = failed ? `: ${messageOf(failed.error)}` : "";
    const message = `job ${id}, attempt ${attempt}${cause}`;
    const { name } = this.store;
    this.emit({ source: "job", type, name, message, job: { id, attempt }, ...failed });
  }
}

const COMPLETED: Disposition = { type: "completed" };
