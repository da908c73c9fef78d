/** What a worker has learned about the level and the limits of its cluster. */

import { isClientError } from "../model/errors";
import { type ClaimStore, OPERATIONS } from "./claims";

/** The default of `--max-txn-ops`. */
const OPERATIONS_MAX = 128;
/** How long a lowered limit is kept before the default is tried again. */
const LIMIT_RECHECK_MS = 60_000;
const PROBE_INTERVAL_MS = 10_000;

export class ClusterLimits {
  private lowered = { operations: OPERATIONS_MAX, untilMs: 0 };
  private hasMove = false;
  private probeAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly store: ClaimStore,
    private readonly signal: AbortSignal,
  ) {}

  /** The most operations in an exchange. */
  get operationsMax(): number {
    return this.nowMs < this.lowered.untilMs ? this.lowered.operations : OPERATIONS_MAX;
  }

  /** Returns whether the cluster is known to support `move`. If not, checks in the background. */
  checkMove(): boolean {
    if (this.hasMove || this.nowMs < this.probeAtMs) return this.hasMove;
    this.probeAtMs = this.nowMs + PROBE_INTERVAL_MS;
    this.store.probeMove({ signal: this.signal, timeoutMs: PROBE_INTERVAL_MS }).then(
      () => {
        this.hasMove = true;
      },
      // Claims by conditions work at every level.
      () => {},
    );
    return false;
  }

  /** Lowers the limit if an exchange of this size was too large. Returns whether it did. */
  lowerAfter(error: unknown, operations: number): boolean {
    // A worker's transactions are valid, except for their size.
    const isTooMuch = isClientError(error, "invalid_request") || isClientError(error, "too_large");
    if (!isTooMuch || operations <= OPERATIONS.ending) return false;
    const half = Math.max(OPERATIONS.ending, operations >> 1);
    this.lowered = { operations: half, untilMs: this.nowMs + LIMIT_RECHECK_MS };
    return true;
  }

  private get nowMs(): number {
    return this.store.client.calls.runtime.nowMs();
  }
}
