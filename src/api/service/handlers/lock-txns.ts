/** The transactions with which a lock request changes its entry. See `lock-attempt.ts`. */
import type { LockEntry, LockRequest } from "../../../model/service-request";
import type { Compare, Operation, Txn } from "../../../model/txn";
import { type Key, type LeaseId, NO_LEASE, type Revision } from "../../../model/types";
import { spanOfLock } from "./lock-queue";

const equals = (key: Key, target: Compare["target"], operand: Compare["operand"]): Compare => ({
  key,
  end: null,
  target,
  relation: "equal",
  operand,
});

const deleteIf = (key: Key, compares: readonly Compare[]): Txn => ({
  compares,
  success: [{ op: "delete", key, end: null, wantsPrevious: false }],
  failure: [],
});

/**
 * Succeeds if the entry was absent, and its nested transaction if the queue was empty too. A
 * request that does not wait creates its entry only in an empty queue.
 */
export function createTxn(
  { name, value, waitMs }: LockRequest,
  { key, lease }: { readonly key: Key; readonly lease: LeaseId },
  { isShared }: { readonly isShared: boolean },
): Txn {
  const put: Operation = { op: "put", key, value, lease, wantsPrevious: false };
  // Keys without a lease are data, and never hold a lock. A transaction that retries share must be
  // identical in all releases, or a retry during an upgrade fails with `idempotency_mismatch`. Its
  // stricter comparison is harmless: both branches put the key, and the queue is then read.
  const isEmpty = isShared
    ? ({ target: "create", operand: 0 } as const)
    : ({ target: "lease", operand: NO_LEASE } as const);
  const ifEmpty: Txn = {
    compares: [{ ...spanOfLock(name), ...isEmpty, relation: "equal" }],
    success: [put],
    failure: waitMs > 0 ? [put] : [],
  };
  return {
    compares: [equals(key, "version", 0)],
    success: [{ op: "txn", ...ifEmpty }],
    failure: [],
  };
}

/** Raises the version of the entry, and keeps its value, its lease and its token. */
export const rewriteTxn = ({ key, token }: LockEntry, lease: LeaseId): Txn => ({
  compares: [equals(key, "create", token), equals(key, "lease", lease)],
  success: [{ op: "put", key, value: null, lease: null, wantsPrevious: false }],
  failure: [],
});

/** Deletes the entry unless it was rewritten, or replaced by a newer one of its lease. */
export const deleteUnchangedTxn = (key: Key, token: Revision): Txn =>
  deleteIf(key, [equals(key, "create", token), equals(key, "version", 1)]);

/** Deletes the entry if its predecessor still exists, which proves that it never held the lock. */
export const deleteWaitingTxn = (own: LockEntry, predecessor: LockEntry): Txn =>
  deleteIf(
    own.key,
    [predecessor, own].map(({ key, token }) => equals(key, "create", token)),
  );
