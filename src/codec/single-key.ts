/**
 * The stored forms of a transaction from `setTxn` or `deleteTxn`. They are fixed: the fingerprint
 * of a command covers its form, and a retry may pass through a node of another release.
 *
 * One that works at level 0 is a short command (`commands.ts`). Any other is a transaction that
 * reads the key's metadata and then has one nested transaction for each alternative.
 */
import { singleWriteOf } from "../model/single-key";
import type { Operation, RangeOptions, Txn } from "../model/txn";

const METADATA: RangeOptions = { limit: 0, revision: 0, keysOnly: true, countOnly: false };

/** The transaction as a command of version 2 stores it. */
export function toLongForm(txn: Txn): Txn {
  const write = singleWriteOf(txn);
  if (write === null) return txn;
  const { compares, failure, success } = txn;
  const read: Operation = { op: "range", key: write.key, end: null, options: METADATA };
  const attempts: readonly Operation[] =
    success[0] === write ? [{ op: "txn", compares, success, failure }] : success;
  return { compares: [], success: [read, ...attempts], failure: [] };
}
