/**
 * Base class for the queues of requests that need the leader: writes, reads, membership changes and
 * leadership transfers.
 *
 * A request is *pending* from `submit` until `settle` completes it, which happens exactly once.
 * Until it is sent, it is also *waiting*. In the next turn of the event loop, a *flush* handles all
 * waiting requests together:
 *
 *     this node leads     the subclass executes them in `runHere`
 *     another node leads  the subclass sends them there in `forward`
 *     no leader is known  they keep waiting, and the flush is repeated
 *
 * After a failed attempt, `putBack` makes a request wait again. If that attempt may have been
 * applied, no later error reports the outcome `not_applied`.
 */

import {
  connectionClosed,
  noLeader,
  outcomeUnknown,
  overloaded,
  RequestError,
  shuttingDown,
  timedOut,
} from "../../model/errors";
import type { BudgetUsage, Holder, Requester } from "../../model/shares";
import { NO_ACCOUNT, type NodeId } from "../../model/types";
import type { AdmissionLimits } from "../admission/wait-list";
import type { Module } from "../raft/module";
import type { RoleStatus } from "../raft/raft.actor";
import type { Clock } from "../runtime/clock";
import type { Deadline, Deadlines } from "../runtime/deadlines";
import { Batcher } from "./batcher";
import type { PeerRequests } from "./peer-requests";
import type { RequestTimings, TimedRequest } from "./request-timings";

export const defaultQueueLimits = {
  /** How long a request waits before it looks for a leader again. */
  retryDelayMs: 20,
  /** How long a batch is held back for more requests: see `Batcher`. */
  batchDelayMsMax: 4,
};
export type QueueLimits = Readonly<typeof defaultQueueLimits>;

/** Called once with the result or an error. */
export type Settle<Result> = (result: Result | RequestError) => void;

export interface QueuedRequest<Result> {
  /**
   * `client`: from a client of this node. `peer`: forwarded by another node. `leader`: this node's
   * own, as the leader. Only a client's request waits for a leader and is forwarded to it.
   */
  readonly origin: "client" | "peer" | "leader";
  readonly timeoutMs: number;
  readonly requester?: Requester | undefined;
  readonly settle: Settle<Result>;
}

/** A request that has not completed yet. */
export interface Pending<Request> extends TimedRequest {
  readonly request: Request;
  readonly dueMs: number;
  /** Whether an attempt got no response, so that the request may have been applied. */
  isInDoubt: boolean;
}

/** Dependencies shared by all queues of a node. */
export interface QueueParts {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly limits: QueueLimits & AdmissionLimits;
  readonly requests: PeerRequests;
  readonly timings: RequestTimings;
  /** Returns the current destination: this node, the leader's id, or null if there is none. */
  route(): "here" | NodeId | null;
  /** Returns a human-readable reason why there is no leader. */
  describeNoLeader(): string;
}

interface QueueSettings {
  readonly noun: "writes" | "reads" | "membership changes" | "leadership transfers";
  /** The outcome to report for a request that was never sent. Null for reads. */
  readonly unsentOutcome: "not_applied" | null;
  /** Maximum number of pending requests. Further ones are rejected with `overloaded`. */
  readonly pendingMax: number;
  /** Whether a waiting request is dropped once its client has gone, as after Ctrl-C. */
  readonly dropsAbandoned?: boolean;
}

/** The error for a request that finds all `pendingMax` slots of its queue occupied. */
export const queueFullError = (
  noun: QueueSettings["noun"],
  pendingMax: number,
  outcome: QueueSettings["unsentOutcome"],
): RequestError => overloaded(`too many ${noun} are in flight (${pendingMax})`, outcome);

export abstract class RequestQueue<Request extends QueuedRequest<Result>, Result>
  implements Module
{
  protected readonly parts: QueueParts;
  readonly #unsentOutcome: "not_applied" | null;
  readonly #pendingMax: number;
  readonly #dropsAbandoned: boolean;
  readonly #pending = new Set<Pending<Request>>();
  /** Requests that have not been sent yet, or are waiting for a retry. */
  protected waiting = new Set<Pending<Request>>();
  protected readonly batcher: Batcher;
  /** A shared error instance, because capturing a stack trace per rejection is expensive. */
  protected readonly overloaded: RequestError;
  /** The earliest deadline among the pending requests, or null if there is none. */
  #expiry: { readonly dueMs: number; readonly deadline: Deadline } | null = null;
  #isFlushDue = false;
  #retryTimer: unknown = null;
  #isStopped = false;

  constructor(parts: QueueParts, settings: QueueSettings) {
    const { dropsAbandoned = false, noun, pendingMax, unsentOutcome } = settings;
    this.parts = parts;
    this.#dropsAbandoned = dropsAbandoned;
    this.#unsentOutcome = unsentOutcome;
    this.#pendingMax = pendingMax;
    this.overloaded = queueFullError(noun, pendingMax, unsentOutcome);
    this.batcher = new Batcher({
      clock: parts.clock,
      delayMsMax: parts.limits.batchDelayMsMax,
      onTimeout: () => this.flushSoon(),
    });
  }

  /** Executes the waiting requests. Called while this node leads. */
  protected abstract runHere(): void;
  /** Forwards the waiting requests to `leader`. */
  protected abstract forward(leader: NodeId): void;
  /** Returns the error for a request that timed out. */
  protected abstract timeoutError(pending: Pending<Request>): RequestError;

  /** Number of pending requests. */
  get inFlight(): number {
    return this.#pending.size;
  }
  /** How long the oldest pending request has waited, or 0 if there is none. */
  get longestWaitMs(): number {
    const [oldest] = this.#pending;
    return oldest === undefined ? 0 : this.parts.clock.nowMs() - oldest.startMs;
  }
  /** Number of additional requests that the queue can accept. */
  get free(): number {
    return this.#isStopped ? 0 : this.#pendingMax - this.#pending.size;
  }

  /** Counted on demand, so that a request pays nothing for it. */
  usage(name: "writes" | "reads"): BudgetUsage {
    const holders = Array.from(this.groupByHolder(), ([holder, { length }]) => ({
      holder,
      amount: length,
    }));
    holders.sort((a, b) => b.amount - a.amount);
    const [capacity, used] = [this.#pendingMax, this.inFlight];
    return { name, capacity, used, holders, isShort: used >= capacity };
  }

  /** The pending requests of each holder, oldest first. */
  protected groupByHolder(): Map<Holder, Pending<Request>[]> {
    return Map.groupBy(this.#pending, ({ request }) => this.holderOf(request));
  }

  protected holderOf({ requester }: Request): Holder {
    return requester?.holder ?? NO_ACCOUNT;
  }

  submit(request: Request): void {
    this.enqueue(request);
  }

  /** Returns null if the request was rejected. */
  protected enqueue(request: Request): Pending<Request> | null {
    // The leader's own requests have no limit. They are few, and may free memory for the others.
    const isRejected = request.origin === "leader" ? this.#isStopped : this.free <= 0;
    if (isRejected) {
      request.settle(this.#isStopped ? shuttingDown(this.#unsentOutcome) : this.overloaded);
      return null;
    }
    const startMs = this.parts.clock.nowMs();
    const dueMs = startMs + request.timeoutMs;
    const pending = { request, dueMs, isInDoubt: false, startMs, stages: null };
    this.#pending.add(pending);
    this.waiting.add(pending);
    if (dueMs < (this.#expiry?.dueMs ?? Number.POSITIVE_INFINITY)) this.#expireAt(dueMs);
    this.flushSoon();
    return pending;
  }

  /** There may be another leader now. */
  onRoleChanged(_status: RoleStatus): void {
    this.flushSoon();
  }

  /** The leader may be reachable now. */
  onPeerHello(): void {
    this.flushSoon();
  }

  /** Fails all pending requests and rejects new ones. */
  stop(): void {
    this.#isStopped = true;
    this.batcher.reset();
    this.parts.clock.clearTimeout(this.#retryTimer);
    for (const pending of this.#pending) {
      const hadNoEffect = this.#unsentOutcome === null || this.waiting.has(pending);
      const result = hadNoEffect
        ? shuttingDown(this.#unsentOutcome)
        : outcomeUnknown("the node stopped before the request completed");
      this.settle(pending, result);
    }
  }

  /** Completes a request, unless it has already completed. */
  protected settle(pending: Pending<Request>, result: Result | RequestError): void {
    if (!this.#pending.delete(pending)) return;
    this.waiting.delete(pending);
    this.onSettled(pending, result);
    pending.request.settle(pending.isInDoubt ? withUnknownOutcome(result) : result);
  }

  protected onSettled(_pending: Pending<Request>, _result: Result | RequestError): void {}

  protected isPending(pending: Pending<Request>): boolean {
    return this.#pending.has(pending);
  }

  /** Removes and returns all waiting requests. */
  protected takeAll(): ReadonlySet<Pending<Request>> {
    const all = this.waiting;
    this.waiting = new Set();
    return all;
  }

  /** Requeues a request for another attempt. */
  protected putBack(pending: Pending<Request>): void {
    if (this.#pending.has(pending)) this.waiting.add(pending);
  }

  /** Schedules a flush, so that all requests from this event loop turn are sent together. */
  protected flushSoon(): void {
    if (this.#isFlushDue || this.waiting.size === 0) return;
    this.#isFlushDue = true;
    this.parts.clock.defer(() => this.#flush());
  }

  /** Schedules a flush after `retryDelayMs`, if any request is waiting. */
  protected retryLater(): void {
    if (this.#retryTimer !== null || this.#isStopped || this.waiting.size === 0) return;
    const { clock, limits } = this.parts;
    this.#retryTimer = clock.setTimeout(() => {
      this.#retryTimer = null;
      this.flushSoon();
    }, limits.retryDelayMs);
  }

  /** Rejects the waiting requests that this node must not forward. Their senders may retry. */
  protected rejectLeaderOnly(why: string): void {
    for (const pending of this.waiting) {
      if (pending.request.origin !== "client")
        this.settle(pending, noLeader(why, this.#unsentOutcome));
    }
  }

  /** Returns the error for an unsent request: `no_leader` if there is none, or else a timeout. */
  protected notSentError(why: string): RequestError {
    return this.parts.route() === null
      ? noLeader(this.parts.describeNoLeader(), this.#unsentOutcome)
      : timedOut(why, this.#unsentOutcome);
  }

  /** Uses one deadline for the whole queue, because most requests finish long before theirs. */
  #expireAt(dueMs: number): void {
    const { deadlines } = this.parts;
    if (this.#expiry !== null) deadlines.cancel(this.#expiry.deadline);
    this.#expiry = { dueMs, deadline: deadlines.add(dueMs, () => this.#expire()) };
  }

  #expire(): void {
    this.#expiry = null;
    const nowMs = this.parts.clock.nowMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const pending of this.#pending) {
      if (pending.dueMs <= nowMs) this.settle(pending, this.timeoutError(pending));
      else nextMs = Math.min(nextMs, pending.dueMs);
    }
    if (nextMs < Number.POSITIVE_INFINITY) this.#expireAt(nextMs);
  }

  #flush(): void {
    this.#isFlushDue = false;
    for (const pending of this.#dropsAbandoned ? this.waiting : []) {
      if (pending.request.requester?.isDisconnected)
        this.settle(pending, connectionClosed("change"));
    }
    if (this.waiting.size === 0) return;
    const route = this.parts.route();
    if (route === "here") this.runHere();
    else this.#forwardOrWait(route);
  }

  #forwardOrWait(leader: NodeId | null): void {
    const why =
      leader === null ? "this node has no known leader" : `node ${leader} is now the leader`;
    this.rejectLeaderOnly(why);
    if (leader === null) this.retryLater();
    else if (this.waiting.size > 0) this.forward(leader);
  }
}

/** Turns a `not_applied` error into `unknown`, because an earlier attempt may have been applied. */
function withUnknownOutcome<Result>(result: Result | RequestError): Result | RequestError {
  const claimsNotApplied = result instanceof RequestError && result.facts.outcome === "not_applied";
  return claimsNotApplied ? outcomeUnknown(result.facts.detail) : result;
}
