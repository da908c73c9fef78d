/** Turns the differences of a rollback into conditional transactions. */
import type { Operation, Txn } from "../../../client/index";
import { TXN_OPERATIONS_MAX } from "../../../model/limits";
import { inTransactions } from "../batches";
import { rawValue } from "../values";
import type { Difference } from "./plan";

/** Each key takes two operations: a nested transaction and its write. */
const BATCH_KEYS_MAX = TXN_OPERATIONS_MAX / 2;

/** Divides the differences into groups that each fit into one transaction. */
export const inBatches = (differences: readonly Difference[]): Generator<readonly Difference[]> =>
  inTransactions(differences, BATCH_KEYS_MAX, ({ key, wanted }) => {
    const valueBytes = wanted === null ? 0 : Buffer.byteLength(rawValue(wanted.value));
    // The condition repeats the key.
    return 2 * Buffer.byteLength(key) + valueBytes;
  });

/** Writes the key only if it is still as the plan saw it, so a concurrent write is never lost. */
export function conditionalWrite(difference: Difference, nowMs: number): Txn {
  const { expiresAtMs, key, key_encoding, modRevision, wanted } = difference;
  const encoding = key_encoding && { key_encoding };
  const ttl = expiresAtMs !== null && { ttlMs: Math.max(1, Math.ceil(expiresAtMs - nowMs)) };
  const write: Operation =
    wanted === null
      ? { delete: key, ...encoding }
      : { set: key, value: wanted.value, ...encoding, ...ttl };
  return { if: [{ key, ...encoding, mod_revision: modRevision }], then: [write] };
}
