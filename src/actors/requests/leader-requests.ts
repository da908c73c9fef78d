/** Base class for queues that forward each request to the leader individually. */
import { outcomeUnknown, RequestError } from "../../model/errors";
import type { PeerRequest, PeerResponse } from "../../model/messages";
import type { NodeId } from "../../model/types";
import { type Pending, type QueuedRequest, RequestQueue } from "./request-queue";
import { sentAt } from "./request-timings";

export abstract class LeaderRequests<
  Request extends QueuedRequest<Result>,
  Result,
> extends RequestQueue<Request, Result> {
  /** Builds the peer request to send to the leader. */
  protected abstract toPeer(request: Request, leader: NodeId): PeerRequest;
  /** Extracts the result from the leader's response. */
  protected abstract fromPeer(response: PeerResponse): Result | undefined;
  /** Whether the request is idempotent, and therefore safe to retry on another leader. */
  protected abstract isRepeatable(request: Request): boolean;

  /** Whether the request is sent again, until its timeout, if the leader has no slot for it. */
  protected outlastsOverload(_request: Request): boolean {
    return false;
  }

  protected forward(leader: NodeId): void {
    const { clock, requests } = this.parts;
    const stages = sentAt(clock.nowMs(), { isForwarded: true });
    for (const pending of this.waiting) {
      const timeoutMs = Math.max(1, pending.dueMs - stages.sentMs);
      const end = (response: PeerResponse | null) => this.#onResponse(pending, response);
      const request = this.toPeer(pending.request, leader);
      if (!requests.send(leader, request, { timeoutMs, end })) break;
      pending.stages = stages;
      this.waiting.delete(pending);
    }
    this.retryLater();
  }

  protected tryAgain(pending: Pending<Request>): void {
    this.putBack(pending);
    this.retryLater();
  }

  #onResponse(pending: Pending<Request>, response: PeerResponse | null): void {
    if (response === null) this.#onNoResponse(pending);
    else if (response.type === "failed") this.#onFailed(pending, response);
    else {
      const result = this.fromPeer(response);
      if (result !== undefined) this.settle(pending, result);
    }
  }

  /** The request may have been executed, so it is retried only if it is idempotent. */
  #onNoResponse(pending: Pending<Request>): void {
    pending.isInDoubt = true;
    if (this.isRepeatable(pending.request)) this.tryAgain(pending);
    else this.settle(pending, outcomeUnknown("the leader was lost before it responded"));
  }

  #onFailed(pending: Pending<Request>, failure: Extract<PeerResponse, { type: "failed" }>): void {
    const { code, facts } = failure;
    const isForAnotherLeader = code === "no_leader" || code === "shutting_down";
    const awaitsSlot = code === "overloaded" && this.outlastsOverload(pending.request);
    // A retry can be refused because the first attempt is still in progress.
    const isTransient = isForAnotherLeader || awaitsSlot || (pending.isInDoubt && facts.retryable);
    if (facts.outcome === "not_applied" && isTransient) this.tryAgain(pending);
    else this.settle(pending, new RequestError(code, facts));
  }
}
