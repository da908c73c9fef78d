/** The errors of a lock request. An entry is a request's key in the queue of the lock. */
import { assert } from "../../../base/assert";
import { RequestError, refused } from "../../../model/errors";
import { textOfKey } from "../../../model/key";
import type { LockEntry } from "../../../model/service-request";
import type { LockQueue } from "./queue";

/** Whether a retry cannot fix the error. */
export const isFinalLockError = (error: unknown): boolean =>
  error instanceof RequestError && (error.code === "lock_held" || error.code === "forbidden");

/** Marks the outcome as unknown, because the entry is still queued and may get the lock later. */
export function withUnknownOutcome(error: unknown): unknown {
  if (!(error instanceof RequestError) || error.code === "lease_not_found") return error;
  return new RequestError(error.code, { ...error.facts, outcome: "unknown" });
}

export const leaseEnded = (): RequestError =>
  refused("lease_not_found", "the lease expired while waiting for the lock");

/** The error for a lock that is not free. `own` is the request's entry, if it has one. */
export function lockUnavailable(queue: LockQueue, own?: LockEntry): RequestError {
  const { first } = queue;
  if (first !== undefined && first !== own) return heldBy(first);
  // No entry is ahead, so the obstacle is another key with a lease under the lock's name.
  const leased = queue.predecessorOf(own);
  assert(leased !== undefined, "a held lock has an earlier key in its queue");
  return blockedBy(leased, "has a lease, so it may be another client's lock");
}

/**
 * The error for an ordinary key that blocks the lock.
 * The key may stay forever, so the request fails instead of waiting.
 */
export function blockedBy({ key, token }: LockEntry, reason: string): RequestError {
  const shown = textOfKey(key) ?? `created at revision ${token}`;
  const detail = `the key ${shown} is not a lock entry but ${reason}; use another lock name`;
  return refused("lock_held", detail, { holder: key, token });
}

function heldBy({ key, token }: LockEntry): RequestError {
  const detail = `the lock is held with token ${token}`;
  return refused("lock_held", detail, { retryable: true, holder: key, token });
}
