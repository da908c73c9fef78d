/**
 * The stored forms of a transaction from `setTxn` or `deleteTxn`. They are fixed: the fingerprint
 * of a command covers its form, and a retry may pass through a node of another release.
 *
 * One with a `BaseCondition` is a short command (`commands.ts`). Any other is a transaction that
 * reads the key's metadata and then has one nested transaction for each alternative. A large write
 * has only one, which negates the alternatives and writes in its `failure` branch.
 */

import { findSingleWrite, toBaseCondition } from "../model/single-key";
import type { Operation, RangeOptions, Txn } from "../model/txn";
import type { Key } from "../model/types";

const METADATA: RangeOptions = { limit: 0, revision: 0, keysOnly: true, countOnly: false };

/** Converts a transaction to the form that a version 2 command stores. */
export function toLongForm(txn: Txn): Txn {
  const write = findSingleWrite(txn);
  if (write === null) return txn;
  const { compares, failure, success } = txn;
  const read: Operation = { op: "range", key: write.key, end: null, options: METADATA };
  const attempts: readonly Operation[] =
    success[0] === write ? [{ op: "txn", compares, success, failure }] : success;
  return { compares: [], success: [read, ...attempts], failure: [] };
}

/** The inverse of `toLongForm`. Returns any other transaction unchanged. */
export function fromLongForm(txn: Txn): Txn {
  const [read, ...others] = txn.success;
  if (txn.compares.length > 0 || txn.failure.length > 0 || read?.op !== "range") return txn;
  const { countOnly, keysOnly, limit, revision } = read.options;
  if (read.end !== null || !keysOnly || countOnly || limit > 0 || revision > 0) return txn;
  const attempts = others.filter((operation) => operation.op === "txn");
  const [first] = attempts;
  if (first === undefined || attempts.length < others.length) return txn;
  if (attempts.length === 1 && isNegatedAttempt(first, read.key)) {
    return { compares: [], success: attempts, failure: [], isSingleKey: true };
  }
  if (!attempts.every((attempt) => isAttempt(attempt, read.key))) return txn;
  const { compares, success } = attempts.length === 1 ? first : { compares: [], success: attempts };
  const single: Txn = { compares, success, failure: [], isSingleKey: true };
  return toBaseCondition(single) === undefined ? single : txn;
}

/** Its comparisons need read access, so `isSingleKey` does not change the rights that it needs. */
const isNegatedAttempt = ({ compares, failure, success }: Txn, key: Key): boolean =>
  compares.length > 1 && isAttempt({ compares, success: failure, failure: success }, key);

/** Whether a nested transaction only compares `key` and then sets or deletes it. */
function isAttempt({ compares, failure, success }: Txn, key: Key): boolean {
  const [write] = success;
  if (write === undefined || success.length > 1 || failure.length > 0) return false;
  if ((write.op !== "put" && write.op !== "delete") || write.wantsPrevious) return false;
  const isComplete =
    write.op === "put" ? write.value !== null && write.lease !== null : write.end === null;
  return (
    isComplete && write.key === key && compares.every((one) => one.key === key && one.end === null)
  );
}
