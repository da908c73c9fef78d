/**
 * The requests of workers. An HTTP claim and a worker with a lease share these steps:
 *
 *     step       what it does
 *     end        ends attempts and claims jobs, in one entry
 *     recover    ends the claims of dead workers, with this request's retry options
 *     claim      lists the worker's new claims, and proposes while it has none and could get one
 *
 * The response comes from the state and not from a cached result, so a repeat needs no idempotency
 * key: it claims nothing while the worker has a job that it does not know, and lists that job.
 */
import type { TxnResult } from "../../../model/command";
import {
  asNotApplied,
  asUnknown,
  isOutOfSpace,
  isQuotaRefusal,
  RequestError,
  refused,
  timedOut,
} from "../../../model/errors";
import type { ClaimJobs } from "../../../model/job-operations";
import {
  type Decision,
  decideEnding,
  decideRecovery,
  type EndingTerms,
} from "../../../model/queue/endings";
import { deriveWorkerId } from "../../../model/queue/ids";
import { claimKey, queueKey } from "../../../model/queue/keys";
import type {
  Claim,
  ClaimJobRequest,
  ClaimsQuery,
  QueueResponses,
  RetryPolicy,
  WorkRequest,
} from "../../../model/queue/requests";
import type { ResponseOf } from "../../../model/request";
import type { Compare, Operation } from "../../../model/txn";
import type { Key } from "../../../model/types";
import type { Caller, Handlers } from "../caller";
import { WakeListener } from "./waits";

type Claims = ResponseOf<"claims">;
type Recovered = QueueResponses["work"]["recovered"];

const NONE: readonly never[] = [];

export const workerHandlers: Handlers<"claimJob" | "endClaim" | "renewClaim" | "work"> = {
  async work(caller, request, timeoutMs) {
    const { after, known, max, queue, retry, takesSuspect, worker } = request;
    const claim = { op: "claimJobs", queue, worker, max, after, takesSuspect, ttlMs: 0 } as const;
    const steps = new WorkerSteps(caller, { queue, retry }, timeoutMs);
    return steps.reportingWrites(async () => {
      const sent = request.endings.length > 0 ? await steps.end(request, claim) : null;
      const recovered = await steps.recover();
      const query = { claim: sent?.hasDroppedClaim ? { ...claim, max: 0 } : claim, known };
      return { ...(await steps.claim(query)), ended: sent?.ended ?? NONE, recovered };
    });
  },

  async claimJob(caller, request, timeoutMs) {
    const { clock } = caller.environment;
    const { queue, waitMs } = request;
    const worker = deriveWorkerId(caller.accountId, request.idempotencyKey ?? caller.uniqueId());
    const dueMs = clock.nowMs() + waitMs;
    let response = await claimOne(caller, request, worker, timeoutMs, false);
    if (response.job !== null || waitMs === 0) return response;
    const listener = new WakeListener(caller);
    const follow = { kind: "followQueue", queue, worker, max: 1, sink: listener.sink } as const;
    const following = await caller.run(follow, timeoutMs);
    try {
      // The first pass finds a job that a copy of this request has taken in the meantime.
      do response = await claimOne(caller, request, worker, timeoutMs, true);
      while (response.job === null && (await listener.next(dueMs)));
      return response;
    } finally {
      following.cancel();
    }
  },

  async endClaim(caller, request, timeoutMs) {
    const { claim, ending, operations, queue } = request;
    const steps = new WorkerSteps(caller, request, timeoutMs);
    return steps.withLeanRetry(async (terms) => {
      const { operation, ...ended } = decideEnding(terms, claim, ending);
      const txn = { compares: holdsClaim(queue, claim), success: [operation, ...operations] };
      const result = await steps.write(txn, request.idempotencyKey).catch((error: unknown) => {
        // There is no space to cache the result. The claim still lets only one request apply.
        if (!terms.isLean || !isQuotaRefusal(error)) throw error;
        return steps.write(txn);
      });
      assertHeld(result);
      const { release, results, revision } = result;
      return { ...ended, results: results?.slice(1) ?? null, revision, release };
    });
  },

  async renewClaim(caller, { claim, queue, ttlMs }, timeoutMs) {
    const renewal = { ...httpClaim(queue, claim.worker, ttlMs), max: 0 };
    const txn = { compares: holdsClaim(queue, claim), success: [renewal], failure: NONE };
    assertHeld(
      await caller.run(
        { kind: "txn", command: { op: "txn", idempotencyKey: null, ...txn } },
        timeoutMs,
      ),
    );
    return null;
  },
};

const httpClaim = (queue: Key, worker: Key, ttlMs: number): ClaimJobs => ({
  op: "claimJobs",
  queue,
  worker,
  max: 1,
  after: 0,
  takesSuspect: true,
  ttlMs,
});

/** Tries to claim one job without waiting. `isCaughtUp` allows a read of this node's own state. */
function claimOne(
  caller: Caller,
  request: ClaimJobRequest,
  worker: Key,
  timeoutMs: number,
  isCaughtUp: boolean,
): Promise<QueueResponses["claimJob"]> {
  const claim = httpClaim(request.queue, worker, request.ttlMs);
  const steps = new WorkerSteps(caller, request, timeoutMs, isCaughtUp);
  return steps.reportingWrites(async () => {
    await steps.recover();
    for (;;) {
      const { expiresInMs, hasWork, isAlive, jobs, release, revision } = await steps.claim({
        claim,
        known: 0,
      });
      const [job] = jobs;
      if (job !== undefined && isAlive)
        return { job: { ...job, worker, expiresInMs }, revision, release };
      release?.();
      if (hasWork) throw timedOut("the node found no job within the timeout", "not_applied");
      // An earlier claim with this idempotency key has expired, and blocks the worker's next one.
      const recovered = await (job === undefined
        ? steps.recover()
        : steps.recoverClaims([{ ...job, worker }]));
      if (recovered.length === 0 && job === undefined) return { job: null, revision };
      if (steps.isOverdue)
        throw timedOut("the node was still recovering jobs at the timeout", null);
    }
  });
}

/** The steps of one request, which share its timeout. */
class WorkerSteps {
  readonly #dueMs: number;
  /** The last entry that this request has written. */
  #index: TxnResult["index"] | undefined;

  constructor(
    private readonly caller: Caller,
    private readonly terms: { readonly queue: Key; readonly retry: RetryPolicy },
    timeoutMs: number,
    private readonly isCaughtUp = false,
  ) {
    this.#dueMs = caller.environment.clock.nowMs() + timeoutMs;
  }

  get isOverdue(): boolean {
    return this.caller.environment.clock.nowMs() >= this.#dueMs;
  }

  get #timeoutMs(): number {
    return Math.max(1, this.#dueMs - this.caller.environment.clock.nowMs());
  }

  /**
   * Once a step has written, the failure of a later one no longer means that nothing was applied.
   */
  async reportingWrites<Response>(run: () => Promise<Response>): Promise<Response> {
    try {
      return await run();
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (this.#index !== undefined) throw asUnknown(error);
      throw error.facts.outcome === null ? asNotApplied(error) : error;
    }
  }

  async write(
    txn: { readonly compares?: readonly Compare[]; readonly success: readonly Operation[] },
    idempotencyKey: string | null = null,
  ) {
    const { compares = NONE, success } = txn;
    const command = { op: "txn", idempotencyKey, compares, success, failure: NONE } as const;
    const result = await this.caller.run({ kind: "txn", command }, this.#timeoutMs);
    this.#index = result.index;
    return result;
  }

  /**
   * Only workers can free a quota that jobs have filled, so an ending is then repeated with less. A
   * mismatch can mean that an earlier request with this idempotency key has done that.
   */
  async withLeanRetry<Response>(
    send: (terms: EndingTerms) => Promise<Response>,
  ): Promise<Response> {
    const { queue, retry } = this.terms;
    const { limits } = this.caller.environment;
    try {
      return await send({ queue, retry, limits, isLean: false });
    } catch (error) {
      const isMismatch = error instanceof RequestError && error.code === "idempotency_mismatch";
      if (!isQuotaRefusal(error) && !isMismatch) throw error;
      return send({ queue, retry, limits, isLean: true });
    }
  }

  /**
   * Ends the attempts of a worker, and claims in the same entry unless there is no space for that.
   */
  async end({ endings, worker }: WorkRequest, claim: ClaimJobs) {
    const send = async (terms: EndingTerms, more: readonly Operation[]) => {
      const decisions = endings.map(([attempt, ending]) =>
        decideEnding(terms, { ...attempt, worker }, ending),
      );
      return {
        ended: await this.#writeDecisions(decisions, more),
        hasDroppedClaim: more.length === 0,
      };
    };
    return this.withLeanRetry(async (terms) => {
      if (claim.max === 0) return send(terms, NONE);
      return send(terms, [claim]).catch((error: unknown) => {
        const shouldBeLean = isQuotaRefusal(error) && !terms.isLean;
        if (shouldBeLean || !isOutOfSpace(error)) throw error;
        return send(terms, NONE);
      });
    });
  }

  /** Returns null for each ending whose claim was gone. */
  async #writeDecisions(decisions: readonly Decision[], more: readonly Operation[]) {
    // Each released job goes to the front of the queue, so the last one is written first.
    const isReleased = ({ operation }: Decision) => operation.outcome === "released";
    const ordered = decisions.some(isReleased)
      ? [...decisions.filter((one) => !isReleased(one)), ...decisions.filter(isReleased).reverse()]
      : decisions;
    const { results } = await this.write({
      success: [...ordered.map(({ operation }) => operation), ...more],
    });
    return decisions.map((decision, at) => {
      const result = results?.[ordered === decisions ? at : ordered.indexOf(decision)];
      return result?.op === "job" && result.isApplied ? decision : null;
    });
  }

  /** Ends the claims of dead workers, if this node knows of any. */
  async recover(): Promise<Recovered> {
    const orphans = this.caller.environment.node.takeOrphans(this.terms.queue);
    if (orphans === null) return NONE;
    let wasRefused = false;
    try {
      return await this.recoverClaims(orphans.claims);
    } catch (error) {
      // The jobs stay where they are, and a later request tries again.
      wasRefused = isOutOfSpace(error);
      if (wasRefused) return NONE;
      throw error;
    } finally {
      orphans.release(wasRefused);
    }
  }

  recoverClaims(claims: readonly Claim[]): Promise<Recovered> {
    return this.withLeanRetry(async (terms) => {
      const ended = await this.#writeDecisions(
        claims.map((claim) => decideRecovery(terms, claim)),
        NONE,
      );
      return claims.flatMap((claim, at) => (ended[at] ? { ...claim, ...ended[at] } : []));
    });
  }

  /** Proposes until the worker has a new job, nothing can be claimed, or the time is up. */
  async claim(query: ClaimsQuery): Promise<Claims> {
    let isCurrent = this.isCaughtUp;
    for (let consistency: "stale" | "linearizable" = "stale"; ;) {
      isCurrent ||= this.#index !== undefined || consistency === "linearizable";
      const request = { kind: "claims", ...query, consistency, index: this.#index } as const;
      const found: Claims = await this.caller.run(request, this.#timeoutMs);
      const mayWrite = found.hasWork && !this.isOverdue && !this.#isDisconnected;
      if (isCurrent && !mayWrite) return found;
      found.release?.();
      // An entry orders the request too, so this node catches up only to report no job.
      if (mayWrite) await this.write({ success: [query.claim] });
      consistency = mayWrite ? "stale" : "linearizable";
    }
  }

  /** A job in an unread response would cost its TTL and an attempt. */
  get #isDisconnected(): boolean {
    return this.caller.options.connection?.signal.aborted === true;
  }
}

function holdsClaim(queue: Key, { id, token, worker }: Claim): readonly Compare[] {
  const workerKey = queueKey(queue, "workers", worker);
  return [
    {
      key: claimKey(queue, worker, id),
      end: null,
      target: "mod",
      relation: "equal",
      operand: token,
    },
    { key: workerKey, end: null, target: "version", relation: "greater", operand: 0 },
  ];
}

function assertHeld({ succeeded }: TxnResult): void {
  if (succeeded) return;
  throw refused("claim_lost", "the claim has ended or expired, or its job was canceled");
}
