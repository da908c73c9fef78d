/** Applies what the current endpoint supports to the exchanges of a worker. */

import { isClientError } from "../model/errors";
import { type ClaimStore, OPERATIONS } from "./claims";

export class ClusterLimits {
  constructor(
    private readonly store: ClaimStore,
    private readonly signal: AbortSignal,
  ) {}

  /** The most operations in an exchange. */
  get operationsMax(): number {
    return Math.max(OPERATIONS.ending, this.store.client.calls.supportOf().operationsMax);
  }

  /** Returns whether `move` is known to work. An endpoint that announces nothing gets a trial. */
  checkMove(): boolean {
    const { signal, store } = this;
    const { move } = store.client.calls.supportOf();
    if (!move.isConfirmed) move.tryInBackground(() => store.probeMove({ signal }));
    return move.isConfirmed;
  }

  /** Lowers the limit if an exchange of this size was too large. Returns whether it did. */
  lowerAfter(error: unknown, operations: number): boolean {
    // A worker's transactions are valid, except for their size.
    const isTooMuch = isClientError(error, "invalid_request") || isClientError(error, "too_large");
    if (!isTooMuch || operations <= OPERATIONS.ending) return false;
    this.store.client.calls.supportOf(error.facts.endpoint).recordTooLarge(operations);
    return true;
  }
}
