/** Turns the differences of a rollback into conditional transactions. */
import type { Operation, Txn } from "../../client/index";
import { TXN_BYTES_MAX, TXN_OPERATIONS_MAX } from "../../model/limits";
import { rawValue } from "../values";
import type { Difference } from "./plan";

/** Each key takes two operations: a nested transaction and its write. */
const BATCH_KEYS_MAX = TXN_OPERATIONS_MAX / 2;
/** Leaves space for the keys, and for JSON escapes within the limit of a request body. */
const BATCH_VALUE_BYTES_MAX = TXN_BYTES_MAX / 2;

/** Divides the differences into groups that each fit into one transaction. */
export function* inBatches(differences: readonly Difference[]): Generator<readonly Difference[]> {
  let batch: Difference[] = [];
  let bytes = 0;
  for (const difference of differences) {
    const { wanted } = difference;
    const size = wanted === null ? 0 : Buffer.byteLength(rawValue(wanted.value));
    const isFull = batch.length === BATCH_KEYS_MAX || bytes + size > BATCH_VALUE_BYTES_MAX;
    if (isFull && batch.length > 0) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(difference);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}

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
