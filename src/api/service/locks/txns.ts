/**
 * The transactions with which a lock request (`attempt.ts`) changes its entry. An entry is the
 * key `NAME/LEASE`, and its create revision is its fencing token. The entries of one name form the
 * lock's queue, in which the oldest holds the lock:
 *
 *     job/1f   created at revision 40   holds the lock, with token 40
 *     job/2a   created at revision 43   waits for its predecessor, job/1f
 *
 * An ordinary request needs only `createTxn`. The others let a failed request leave the queue
 * without deleting an entry with which its retry holds the lock.
 */
import type { LockEntry, LockRequest } from "../../../model/service-request";
import type { Compare, Operation, Txn } from "../../../model/txn";
import { type Key, type LeaseId, NO_LEASE, type Revision } from "../../../model/types";
import { spanOfLock } from "./queue";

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

/** The test for an empty queue. Keys without a lease are data, and never hold a lock. */
const HAS_NO_LEASED_KEYS = { target: "lease", operand: NO_LEASE } as const;

/**
 * A stricter test. A transaction with an idempotency key must keep it, or its fingerprint differs
 * from that of its stored result, and a retry fails. A false "not empty" is harmless,
 * because only a request with `waitMs > 0` uses the key here. It puts its entry whether or not the
 * queue is empty, and then reads the queue.
 */
const HAS_NO_KEYS = { target: "create", operand: 0 } as const;

/**
 * Adds the entry to the queue, with one transaction nested in another:
 *
 *     if the entry does not exist:
 *       if the queue is empty:       put the entry, which now holds the lock
 *       else if the request waits:   put the entry
 *
 * `isShared` means that retries send this transaction under the same idempotency key.
 */
export function createTxn(
  { name, value, waitMs }: LockRequest,
  { key, lease }: { readonly key: Key; readonly lease: LeaseId },
  { isShared }: { readonly isShared: boolean },
): Txn {
  const put: Operation = { op: "put", key, value, lease, wantsPrevious: false };
  const isEmpty = isShared ? HAS_NO_KEYS : HAS_NO_LEASED_KEYS;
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

/**
 * Raises the version of the entry, and keeps its value, its lease and its token. A retry does this
 * so that the first attempt's `deleteUnchangedTxn` fails. Full disks accept it; see `space.ts`.
 */
export const rewriteTxn = ({ key, token }: LockEntry, lease: LeaseId): Txn => ({
  compares: [equals(key, "create", token), equals(key, "lease", lease), equals(key, "version", 1)],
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
