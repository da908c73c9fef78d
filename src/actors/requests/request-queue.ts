/**
 * Requests that this node has taken and not answered yet. Each waits until a leader is known, is
 * carried out here while this node leads, or else by the leader, and is answered once: by its
 * result, or by an error whose outcome is true.
 */
import {
  noLeader,
  outcomeUnknown,
  overloaded,
  RequestError,
  shuttingDown,
  timedOut,
} from "../../model/errors";
import type { NodeId } from "../../model/types";
import type { Clock } from "../clock";
import type { Module } from "../module";
import type { RoleStatus } from "../raft-host";
import type { AdmissionLimits } from "./admission";
import { Batcher } from "./batcher";
import type { Deadline, Deadlines } from "./deadlines";
import type { PeerRequests } from "./peer-requests";

export const defaultQueueLimits = {
  /** How long a request waits before it looks for a leader again. */
  retryDelayMs: 20,
  /** How long a batch is held back for more requests: see `Batcher`. */
  batchDelayMsMax: 4,
};
export type QueueLimits = Readonly<typeof defaultQueueLimits>;

/** Called once with the result, or with the reason why there is none. */
export type Settle<Result> = (end: Result | RequestError) => void;

export interface QueuedRequest<Result> {
  /**
   * `client`: from a client of this node. `peer`: forwarded by another node. `leader`: this node's
   * own, as the leader. Only a client's request waits for a leader and is forwarded to it.
   */
  readonly origin: "client" | "peer" | "leader";
  readonly timeoutMs: number;
  readonly settle: Settle<Result>;
}

/** A request, and how far it has come. */
export interface Pending<Request> {
  readonly request: Request;
  readonly dueMs: number;
  /** A leader was asked and did not answer, so nothing proves any more that it was not applied. */
  isInDoubt: boolean;
}

/** What all queues of a node share. */
export interface QueueParts {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly limits: QueueLimits & AdmissionLimits;
  readonly requests: PeerRequests;
  /** Where requests go now: to this node, to another, or nowhere yet. */
  route(): "here" | NodeId | null;
  /** Why nobody leads, in words. */
  describeNoLeader(): string;
}

interface QueueWords {
  readonly noun: "writes" | "reads" | "changes of membership";
  /** What became of a request that was not sent on: null for reads, which change nothing. */
  readonly untouched: "not_applied" | null;
  /** Requests under way before new ones are told `overloaded`. */
  readonly pendingMax: number;
}

export abstract class RequestQueue<Request extends QueuedRequest<Result>, Result>
  implements Module
{
  protected readonly parts: QueueParts;
  readonly #untouched: "not_applied" | null;
  readonly #pendingMax: number;
  readonly #pending = new Set<Pending<Request>>();
  /** Those that were not sent on, or came back undecided. */
  protected waiting = new Set<Pending<Request>>();
  protected readonly batcher: Batcher;
  /** One for all, because an error costs what its trace of the stack does. */
  protected readonly overloaded: RequestError;
  /** When the first request runs out of time; null where none does. */
  #expiry: { readonly dueMs: number; readonly deadline: Deadline } | null = null;
  #isFlushDue = false;
  #retryTimer: unknown = null;
  #isStopped = false;

  constructor(parts: QueueParts, { noun, pendingMax, untouched }: QueueWords) {
    this.parts = parts;
    this.#untouched = untouched;
    this.#pendingMax = pendingMax;
    this.overloaded = overloaded(`${pendingMax} ${noun} are under way on this node`, untouched);
    this.batcher = new Batcher({
      clock: parts.clock,
      delayMsMax: parts.limits.batchDelayMsMax,
      onTimeout: () => this.flushSoon(),
    });
  }

  /** Carries out what waits; called while this node leads. */
  protected abstract runHere(): void;
  /** Asks `leader` for what waits. */
  protected abstract forward(leader: NodeId): void;
  /** The error for a request whose time is up. */
  protected abstract timeoutError(pending: Pending<Request>): RequestError;

  /** Requests that are not answered yet. */
  get underWay(): number {
    return this.#pending.size;
  }
  /** How many more may come now. */
  protected get free(): number {
    return this.#isStopped ? 0 : this.#pendingMax - this.#pending.size;
  }

  submit(request: Request): void {
    this.enqueue(request);
  }

  /** Returns null if the request was rejected. */
  protected enqueue(request: Request): Pending<Request> | null {
    if (this.free <= 0) {
      request.settle(this.#isStopped ? shuttingDown(this.#untouched) : this.overloaded);
      return null;
    }
    const dueMs = this.parts.clock.nowMs() + request.timeoutMs;
    const pending = { request, dueMs, isInDoubt: false };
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
  onPeerMet(): void {
    this.flushSoon();
  }

  /** Answers every request, and takes no more. */
  stop(): void {
    this.#isStopped = true;
    this.batcher.reset();
    this.parts.clock.clearTimeout(this.#retryTimer);
    for (const pending of this.#pending) {
      const isUntouched = this.#untouched === null || this.waiting.has(pending);
      const end = isUntouched
        ? shuttingDown(this.#untouched)
        : outcomeUnknown("the node stopped before this was decided");
      this.settle(pending, end);
    }
  }

  /** Answers a request, unless it was answered before. */
  protected settle(pending: Pending<Request>, end: Result | RequestError): void {
    if (!this.#pending.delete(pending)) return;
    this.waiting.delete(pending);
    this.onSettled(pending);
    pending.request.settle(pending.isInDoubt ? withoutClaim(end) : end);
  }

  protected onSettled(_pending: Pending<Request>): void {}

  protected isPending(pending: Pending<Request>): boolean {
    return this.#pending.has(pending);
  }

  /** Everything that waits, sent on together. */
  protected takeAll(): ReadonlySet<Pending<Request>> {
    const all = this.waiting;
    this.waiting = new Set();
    return all;
  }

  /** Lets it wait again: it came back undecided. */
  protected putBack(pending: Pending<Request>): void {
    if (this.#pending.has(pending)) this.waiting.add(pending);
  }

  /** Sends what waits at the end of this turn of the loop, with all that comes until then. */
  protected flushSoon(): void {
    if (this.#isFlushDue || this.waiting.size === 0) return;
    this.#isFlushDue = true;
    this.parts.clock.defer(() => this.#flush());
  }

  /** The same after a while, for which there must be requests that wait. */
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
      if (pending.request.origin !== "client") this.settle(pending, noLeader(why, this.#untouched));
    }
  }

  /** For a request that was never sent on: there is no leader, or else `why`. */
  protected notSentError(why: string): RequestError {
    return this.parts.route() === null
      ? noLeader(this.parts.describeNoLeader(), this.#untouched)
      : timedOut(why, this.#untouched);
  }

  /** One deadline for all requests, because most of them end long before their own. */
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
    if (this.waiting.size === 0) return;
    const route = this.parts.route();
    if (route === "here") this.runHere();
    else this.#sendOn(route);
  }

  #sendOn(leader: NodeId | null): void {
    const why = leader === null ? "this node knows no leader" : `node ${leader} leads now`;
    this.rejectLeaderOnly(why);
    if (leader === null) this.retryLater();
    else if (this.waiting.size > 0) this.forward(leader);
  }
}

/** An answer for a request in doubt, which must not claim that it was not applied. */
function withoutClaim<Result>(end: Result | RequestError): Result | RequestError {
  const isClaim = end instanceof RequestError && end.facts.outcome === "not_applied";
  return isClaim ? outcomeUnknown(end.facts.detail) : end;
}
