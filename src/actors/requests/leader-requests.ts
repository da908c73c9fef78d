/** Requests that the leader is asked for one by one: each kind says how, and whether twice. */
import { outcomeUnknown, RequestError } from "../../model/errors";
import type { PeerAnswer, PeerRequest } from "../../model/messages";
import type { NodeId } from "../../model/types";
import { type Pending, type QueuedRequest, RequestQueue } from "./request-queue";

export abstract class LeaderRequests<
  Request extends QueuedRequest<Result>,
  Result,
> extends RequestQueue<Request, Result> {
  /** How the leader is asked. */
  protected abstract toPeer(request: Request, leader: NodeId): PeerRequest;
  /** The result that the leader's answer holds. */
  protected abstract fromPeer(answer: PeerAnswer): Result | undefined;
  /** Whether it does no harm when two leaders carry it out. */
  protected abstract isRepeatable(request: Request): boolean;

  protected forward(leader: NodeId): void {
    const { clock, requests } = this.parts;
    for (const pending of this.waiting) {
      const timeoutMs = Math.max(1, pending.dueMs - clock.nowMs());
      const end = (answer: PeerAnswer | null) => this.#onAnswer(pending, answer);
      const request = this.toPeer(pending.request, leader);
      if (!requests.send(leader, request, { timeoutMs, end })) break;
      this.waiting.delete(pending);
    }
    this.retryLater();
  }

  protected tryAgain(pending: Pending<Request>): void {
    this.putBack(pending);
    this.retryLater();
  }

  #onAnswer(pending: Pending<Request>, answer: PeerAnswer | null): void {
    if (answer === null) this.#onUnanswered(pending);
    else if (answer.type === "failed") this.#onFailed(pending, answer);
    else {
      const result = this.fromPeer(answer);
      if (result !== undefined) this.settle(pending, result);
    }
  }

  /** What was sent may have been carried out, so only what is repeatable is sent again. */
  #onUnanswered(pending: Pending<Request>): void {
    pending.isInDoubt = true;
    if (this.isRepeatable(pending.request)) this.tryAgain(pending);
    else this.settle(pending, outcomeUnknown("the leader was lost before it answered"));
  }

  #onFailed(pending: Pending<Request>, failure: Extract<PeerAnswer, { type: "failed" }>): void {
    const { code, facts } = failure;
    const isForAnotherLeader = code === "no_leader" || code === "shutting_down";
    // A second try may be refused because of the first, which is still under way.
    const mayPass = isForAnotherLeader || (pending.isInDoubt && facts.retryable);
    if (facts.outcome === "not_applied" && mayPass) this.tryAgain(pending);
    else this.settle(pending, new RequestError(code, facts));
  }
}
