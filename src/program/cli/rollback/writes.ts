/** Turns the plan of a rollback into conditional transactions. */
import type { Operation, Txn } from "../../../client/index";
import { TXN_OPERATIONS_MAX } from "../../../model/limits";
import { inTransactions } from "../batches";
import { BATCH_JOBS_MAX } from "../jobs";
import { rawValue } from "../values";
import type { Difference } from "./differences";
import type { Plan } from "./plan";

/** The differences that are written together: a plain key, or the keys of a job. */
type Group = readonly Difference[];

/** A plain key takes two operations: a nested transaction and its write. */
const BATCH_KEYS_MAX = TXN_OPERATIONS_MAX / 2;

/** Yields the contents of each transaction. Jobs come last, so that they run on restored data. */
export function* inBatches({ jobs, keys }: Plan): Generator<readonly Group[]> {
  const isWritten = (group: Group) => group.every(({ skipped }) => skipped === null);
  yield* inTransactions(keys.map((key) => [key]).filter(isWritten), BATCH_KEYS_MAX, bytesOf);
  yield* inTransactions(jobs.filter(isWritten), BATCH_JOBS_MAX, bytesOf);
}

const bytesOf = (group: Group): number =>
  group.reduce((sum, { key, wanted }) => {
    const valueBytes = wanted === null ? 0 : Buffer.byteLength(rawValue(wanted.value));
    // The condition repeats the key.
    return sum + 2 * Buffer.byteLength(key) + valueBytes;
  }, 0);

/** Writes the keys only if they are still as the plan saw them, so no concurrent write is lost. */
export const conditionalWrite = (group: Group, nowMs: number): Txn => ({
  if: group.map(({ key, key_encoding, modRevision }) => ({
    key,
    ...(key_encoding && { key_encoding }),
    mod_revision: modRevision,
  })),
  then: group.map((difference) => operationOf(difference, nowMs)),
});

function operationOf({ key, key_encoding, wanted }: Difference, nowMs: number): Operation {
  const encoding = key_encoding && { key_encoding };
  if (wanted === null) return { delete: key, ...encoding };
  const { expiresAtMs, value } = wanted;
  const ttl = expiresAtMs !== null && { ttlMs: Math.max(1, Math.ceil(expiresAtMs - nowMs)) };
  return { set: key, value, ...encoding, ...ttl };
}
