/**
 * Workers in other languages, which use the routes of claims and no client. They repeat a request
 * whose outcome is unknown, and a proxy delivers some of their requests again later.
 */
import type { ClientHost } from "../../../src/simulation/clients/client-network";
import { RESPONSES } from "../check-names";
import { ATTEMPTS_MAX, type Attempt, QUEUE, type QueueModel } from "../models/queue-model";
import type { Run } from "../run";
import { type Post, post, type Reply, sendCopy } from "./late-copies";
import type { PlannedJob } from "./queue-producers";

const TIMEOUT_MS = 1500;
const POLL_MS = 300;
const TRIES_MAX = 4;
/** The statuses that faults can cause. */
const FAULT_STATUSES = [401, 429, 503, 504, 507];

export interface HttpWorkerPlan {
  readonly ttlMs: number;
  readonly waitMs: number;
  readonly keepMs: number;
  readonly sendsKeys: boolean;
  /** Without renewals, the claim of a long job expires. */
  readonly renews: boolean;
  /** The share of its requests that arrive a second time, and that lose their response. */
  readonly faultChance: number;
}

interface Claimed {
  readonly id: string;
  readonly token: number;
  readonly attempt: number;
  readonly claim: string;
  readonly expires_in_ms: number;
}

/** What an HTTP worker shares with the other programs of its queue. */
export interface WorkerDuties {
  readonly model: QueueModel;
  isDone(): boolean;
  /** Checks the start of a handler. `finish` follows its end. */
  begin(
    host: ClientHost,
    job: Pick<Claimed, "attempt" | "id" | "token">,
    holdsClaim: () => boolean,
  ): { readonly attempt: Attempt; readonly plan: PlannedJob; finish(): void };
  /** True for the first attempt that asks. */
  interruptsOnce(id: string): boolean;
  onEnded(): void;
}

/** The response to a request, and whether any other copy of it may have run. */
type Outcome = Reply & { readonly isOnlyCopy: boolean };

export class HttpWorker {
  /** No claim of this worker expires before this time. */
  #safeUntilMs = 0;

  constructor(
    private readonly run: Run,
    private readonly host: ClientHost,
    private readonly plan: HttpWorkerPlan,
    private readonly duties: WorkerDuties,
  ) {}

  async work(): Promise<void> {
    const { duties, host, plan } = this;
    const { ttlMs, waitMs } = plan;
    const body = { queue: QUEUE, ttl: `${ttlMs}ms`, max_attempts: ATTEMPTS_MAX, backoff: "50ms" };
    while (!duties.isDone()) {
      this.#safeUntilMs = host.surroundings.nowMs() + ttlMs;
      const reply = await this.#call("claim", body, waitMs);
      if (reply?.status === 409) duties.model.violate("a new claim is reported as lost");
      const job: Claimed | null = reply?.body.job ?? null;
      if (job === null) await host.sleep(POLL_MS);
      else await this.#handle(job);
    }
  }

  async #handle(job: Claimed): Promise<void> {
    const { duties, host, plan: own } = this;
    const { claim, id, token } = job;
    const holdsClaim = () => host.surroundings.nowMs() < this.#safeUntilMs;
    const { attempt, finish, plan } = duties.begin(host, job, holdsClaim);
    if (job.expires_in_ms > own.ttlMs) duties.model.violate(`the claim of ${id} outlasts its TTL`);
    attempt.isKept = own.keepMs > 0;
    attempt.isInterrupted = plan.isInterrupted === true && duties.interruptsOnce(id);
    if (!attempt.isInterrupted) await this.#spend(plan.workMs, job, attempt);
    finish();
    const outcome = plan.outcomes[job.attempt - 1];
    if (attempt.isInterrupted) {
      attempt.delayMs = host.random.pick([0, 100]);
      await this.#end(attempt, "release", { claim, delay: `${attempt.delayMs}ms` });
    } else if (outcome === "throw" || outcome === "give up") {
      const dead = outcome === "give up" || plan.retryDelayMs === null;
      attempt.handler = dead ? "gave up" : "failed";
      attempt.delayMs = plan.retryDelayMs ?? undefined;
      const delay = attempt.delayMs === undefined ? undefined : `${attempt.delayMs}ms`;
      await this.#end(attempt, "fail", { claim, error: "planned", dead, delay });
    } else if (outcome !== "crash") {
      attempt.handler = "succeeded";
      attempt.counter = `completions/${id}/${token}`;
      const kept = own.keepMs > 0 && { result: token, keep: `${own.keepMs}ms` };
      await this.#end(attempt, "complete", {
        claim,
        ...kept,
        then: [{ increment: attempt.counter }],
      });
    }
  }

  /** The handler ignores a lost claim, so that its ending is late. */
  async #spend(workMs: number, { claim }: Claimed, attempt: Attempt): Promise<void> {
    const { duties, host, plan } = this;
    const stepMs = plan.ttlMs / 3;
    let leftMs = workMs;
    for (; plan.renews && leftMs > stepMs; leftMs -= stepMs) {
      await host.sleep(stepMs);
      const [sentAtMs, wasValid] = [host.surroundings.nowMs(), duties.model.isValid(attempt)];
      const reply = await this.#call("renew", { claim });
      if (reply?.status === 409) duties.model.onLost(attempt, true);
      if (reply?.status !== 200) continue;
      if (!wasValid) duties.model.violate(`the lost claim of ${attempt.id} is renewed`);
      this.#safeUntilMs = sentAtMs + plan.ttlMs;
    }
    await host.sleep(leftMs);
  }

  async #end(attempt: Attempt, route: string, body: object): Promise<void> {
    const { duties, host } = this;
    attempt.endedAtMs = host.surroundings.wallMs();
    const reply = await this.#call(route, body);
    if (reply?.status === 200) duties.model.onEnded(attempt, reply.body.state);
    if (reply?.status === 409) duties.model.onLost(attempt, reply.isOnlyCopy);
    duties.onEnded();
  }

  /** Repeats a request at random nodes until it gets 200 or 409. Returns null if it gives up. */
  async #call(route: string, body: object, waitMs = 0): Promise<Outcome | null> {
    const { host, plan, run } = this;
    const request: Post = {
      path: `/v1/jobs/${route}${waitMs > 0 ? `?wait=${waitMs}ms` : ""}`,
      body: JSON.stringify(body),
      idempotencyKey: plan.sendsKeys ? host.surroundings.drawIdempotencyKey() : null,
      timeoutMs: waitMs + TIMEOUT_MS,
    };
    const isCopied = host.random.chance(plan.faultChance);
    if (isCopied) sendCopy(run, host, request);
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const reply = await post(host, run.programs.anyNode(host), request);
      if (reply?.status === 200 || reply?.status === 409) {
        const isLost = tries === 0 && host.random.chance(plan.faultChance);
        if (!isLost) return { ...reply, isOnlyCopy: tries === 0 && !isCopied };
      } else if (reply !== null && !FAULT_STATUSES.includes(reply.status)) {
        run.cluster.violate(RESPONSES, `${route} returns ${JSON.stringify(reply)}`);
      }
      await host.sleep(host.random.exponential(POLL_MS));
    }
    return null;
  }
}
