/** The programs that add jobs to a queue, pause it, and wait for results. */

import { type AddResult, isClientError, type Queue } from "../../../src/client";
import type { ClientHost } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { QUEUE, type QueueModel } from "../models/queue-model";
import type { Run } from "../run";

const TIMEOUT_MS = 3000;
/** How long a producer waits for a response that is lost on purpose. */
const LOST_RESPONSE_MS = 300;
const POLL_MS = 400;
const POLLS_MAX = 6;
const REPEATS_MAX = 3;
const RETRY_MS = 1500;

/** A handler returns, throws, throws an `UnrecoverableError`, or kills its process. */
export type Outcome = "succeed" | "throw" | "give up" | "crash";

export interface JobPlan {
  /** The pause before the job is added. */
  readonly pauseMs: number;
  readonly delayMs: number;
  readonly workMs: number;
  /** The outcome of each attempt. */
  readonly outcomes: readonly Outcome[];
  /** Whether a deployment closes the first worker that runs the job. */
  readonly isInterrupted?: boolean;
  /**
   * Makes the job recurring. Each success postpones it by the next of these delays. After the last
   * one, every attempt fails, so the job can only end as a dead letter.
   */
  readonly periodsMs?: readonly number[];
  readonly priority?: number;
  /** The priorities of plain jobs that follow this one in a call of `addMany`. */
  readonly companions?: readonly number[];
  /** Pauses the queue for this long, just before the job is added. */
  readonly queuePauseMs?: number;
  /** Loses the response of the call, and repeats it with the idempotency key from its error. */
  readonly isRepeated?: boolean;
  readonly awaitsResult?: boolean;
  /** Adds the job with `once`. With `awaitsResult`, a second call follows its end. */
  readonly once?: boolean;
  readonly reportsProgress?: boolean;
  /** What the workers' `retryDelayMs` returns for the job. */
  readonly retryDelayMs?: number | null;
}

export const PLAIN_JOB: JobPlan = { pauseMs: 0, delayMs: 0, workMs: 0, outcomes: ["succeed"] };

export type PlannedJob = JobPlan & { readonly id: string; readonly dueAtMs: number };

export class QueueProducers {
  readonly plans = new Map<string, PlannedJob>();
  /** True even if a fault has killed the producer before its first job. */
  hasStarted = false;
  readonly #run: Run;
  readonly #model: QueueModel;
  readonly #onDone: () => void;
  readonly #producers = new Set<ClientHost>();
  /** The programs that wait for a result, with the ID of their job. */
  readonly #waiters = new Map<ClientHost, string>();
  #operator: ClientHost | null = null;

  constructor(run: Run, model: QueueModel, onDone: () => void) {
    this.#run = run;
    this.#model = model;
    this.#onDone = onDone;
  }

  get hosts(): readonly ClientHost[] {
    return [...this.#producers, ...this.#waiters.keys(), this.#operator ?? []].flat();
  }

  get isProducing(): boolean {
    return this.#producers.size > 0;
  }

  /** The IDs of the jobs for whose result a program still waits. */
  get awaited(): readonly string[] {
    return [...this.#waiters].flatMap(([host, id]) => (host.process.isOver ? [] : [id]));
  }

  start(first: SimulatedNode, plans: readonly JobPlan[]): ClientHost {
    const { programs } = this.#run;
    const host = programs.start("producer", async () => {
      const queue = this.#queueOf(host, first);
      const bounds = { timeoutMs: TIMEOUT_MS };
      const resuming: Promise<unknown>[] = [];
      for (const plan of plans) {
        await host.sleep(plan.pauseMs);
        if (plan.queuePauseMs) {
          await queue.pause(bounds).catch(programs.tolerateWrite);
          const resume = () => queue.resume(bounds).catch(programs.tolerateWrite);
          resuming.push(host.sleep(plan.queuePauseMs).then(resume));
        }
        const companions = (plan.companions ?? []).map((priority) => ({ ...PLAIN_JOB, priority }));
        const job = this.#register(host, plan);
        const others = companions.map((companion) => this.#register(host, companion));
        const isAdded = await this.#add(host, queue, [job, ...others]);
        if (isAdded && plan.awaitsResult) this.#awaitResult(first, job);
      }
      if (resuming.length > 0) await Promise.all(resuming);
      this.#producers.delete(host);
      this.#onDone();
    });
    this.#producers.add(host);
    this.hasStarted = true;
    return host;
  }

  /** Kills the producers. The programs that wait for a result stay. */
  stop(): void {
    for (const host of this.#producers) host.kill();
    this.#producers.clear();
  }

  /** Ends a pause that has outlasted its producer, or that was applied after its `resume`. */
  resumeIfPaused(first: SimulatedNode): void {
    if (this.#operator !== null || !this.#model.isPaused) return;
    this.#operator = this.#run.programs.start("operator", async (host) => {
      await this.#queueOf(host, first).resume().catch(this.#run.programs.tolerateWrite);
      await host.sleep(POLL_MS);
      this.#operator = null;
      host.kill();
    });
  }

  #queueOf(host: ClientHost, first: SimulatedNode): Queue {
    return this.#run.programs.longLivedClient(host, first).queue(QUEUE);
  }

  #register(host: ClientHost, plan: JobPlan): PlannedJob {
    const id = `job-${this.plans.size}`;
    const job = { ...plan, id, dueAtMs: host.surroundings.wallMs() + plan.delayMs };
    this.plans.set(id, job);
    return job;
  }

  /** Adds new jobs in one call, with its repeats. Returns whether that was acknowledged. */
  async #add(
    host: ClientHost,
    queue: Queue,
    jobs: [PlannedJob, ...PlannedJob[]],
  ): Promise<boolean> {
    const { cluster, exemptions, programs } = this.#run;
    const retainedUntilMs = cluster.clock.nowMs + cluster.recipe.idempotencyLimits.ageMsMin;
    const model = this.#model;
    const [{ id: firstId, isRepeated }] = jobs;
    for (const job of jobs) model.onAdding(job.id, job);
    if (isRepeated) for (const node of cluster.nodes) host.cut(node, ["toClient"]);
    let sending = send(queue, jobs, { timeoutMs: isRepeated ? LOST_RESPONSE_MS : TIMEOUT_MS });
    for (let repeats = 0; ; repeats++) {
      const results = await sending.catch((error: unknown) => ({ error }));
      if (isRepeated && repeats === 0) host.heal();
      if (!("error" in results)) {
        for (const result of results) model.onAdded(result);
        return true;
      }
      programs.tolerate(results.error);
      if (!isClientError(results.error)) return false;
      const { idempotencyKey, outcome } = results.error.facts;
      if (outcome === "not_applied") for (const { id } of jobs) model.onRefused(id);
      if (outcome !== "unknown" || !isRepeated || repeats === REPEATS_MAX) return false;
      if (idempotencyKey === undefined) model.violate(`the error of ${firstId} has no key`);
      // A wrong repeat shows best once the job has left the queue.
      for (let polls = 0; polls < POLLS_MAX; polls++) {
        await host.sleep(POLL_MS);
        if (!model.unfinished.includes(firstId)) break;
      }
      const isLate = cluster.clock.nowMs + TIMEOUT_MS > retainedUntilMs;
      if (exemptions.applies("lateRetry", isLate)) return false;
      // Another client makes the repeat, so it has nothing but the key.
      const other = this.#queueOf(host, programs.anyNode(host));
      sending = send(other, jobs, { idempotencyKey, timeoutMs: TIMEOUT_MS });
    }
  }

  #awaitResult(first: SimulatedNode, job: PlannedJob): void {
    const { programs } = this.#run;
    const host = programs.start("waiter", async () => {
      const queue = this.#queueOf(host, first);
      for (; ; await host.sleep(RETRY_MS)) {
        const since = this.#run.committedRevision;
        const end = await queue.result(job.id).catch((error) => void programs.tolerate(error));
        if (end === undefined) continue;
        this.#model.onResult(job.id, since, end);
        break;
      }
      if (job.once) {
        this.#model.onAdding(job.id, job);
        await send(queue, [job], { timeoutMs: TIMEOUT_MS }).catch(programs.tolerate);
      }
      this.#waiters.delete(host);
      host.kill();
    });
    this.#waiters.set(host, job.id);
  }
}

/** Calls `add` for one job, and `addMany` for several. */
async function send(
  queue: Queue,
  jobs: readonly PlannedJob[],
  options: { readonly idempotencyKey?: string | undefined; readonly timeoutMs: number },
): Promise<AddResult[]> {
  const settings = jobs.map(({ delayMs, id, once, priority }) => ({ delayMs, id, once, priority }));
  if (jobs.length === 1) return [await queue.add(0, { ...settings[0], ...options })];
  return queue.addMany(
    settings.map((job) => ({ ...job, value: 0 })),
    options,
  );
}
