/**
 * Chooses the endpoints for the retries of one call. A failed attempt usually moves all calls to
 * the next endpoint. But retries get shorter near the deadline, and can then fail at a healthy
 * node. From there on, the call moves alone, so that each endpoint gets a full attempt in turn.
 */
import type { Endpoints } from "../http/endpoints";

export class Failover {
  /** The endpoints that only this call has left in this round. Null until it moves alone. */
  private skipped: Set<string> | null = null;

  constructor(
    private readonly endpoints: Endpoints,
    /** The call moves alone once an attempt with a shorter timeout has failed. */
    private readonly fullAttemptMs: number,
  ) {}

  /** The endpoint for the next attempt. */
  get next(): string {
    const { endpoints, skipped } = this;
    return endpoints.inOrder.find((endpoint) => !skipped?.has(endpoint)) ?? endpoints.current;
  }

  onFailed(endpoint: string, attemptMs: number): void {
    if (attemptMs < this.fullAttemptMs) this.skipped ??= new Set();
    const { endpoints, skipped } = this;
    if (skipped === null) endpoints.failOver(endpoint);
    else if (skipped.add(endpoint).size === endpoints.all.length) skipped.clear();
  }

  /** Moves all calls to `endpoint` if this call has failed at their current one. */
  onSucceeded(endpoint: string): void {
    if (this.skipped?.has(this.endpoints.current)) this.endpoints.moveTo(endpoint);
  }
}
