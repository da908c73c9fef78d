/** Turns the plan of a rollback into conditional transactions. */
import type { Operation, StoredValue } from "../../../client/index";
import { TXN_OPERATIONS_MAX } from "../../../model/limits";
import { createCollector } from "../../../platform/memory";
import { BATCH_BYTES_MAX, inTransactions, writeEach } from "../batches";
import type { Context } from "../context";
import { BATCH_JOBS_MAX } from "../restored-jobs";
import { type Difference, KeptValue, valueBytes } from "./differences";
import type { Plan } from "./plan";

/** The differences that are written together: a plain key, or the keys of a job. */
type Group = readonly Difference[];
type Values = ReadonlyMap<string, StoredValue>;

/** A plain key takes two operations: a nested transaction and its write. */
const BATCH_KEYS_MAX = TXN_OPERATIONS_MAX / 2;

/** Yields the contents of each transaction. Jobs come last, so that they run on restored data. */
export function* inBatches({ jobs, keys }: Plan): Generator<readonly Group[]> {
  const isWritten = (group: Group) => group.every(({ skipped }) => skipped === null);
  yield* inTransactions(keys.map((key) => [key]).filter(isWritten), BATCH_KEYS_MAX, bytesOf);
  const collect = createCollector();
  for (const batch of inTransactions(jobs.filter(isWritten), BATCH_JOBS_MAX, bytesOf)) {
    collect(BATCH_BYTES_MAX);
    yield batch;
  }
}

/** The condition repeats the key. */
const bytesOf = (group: Group): number =>
  group.reduce(
    (sum, { key, wanted }) => sum + 2 * Buffer.byteLength(key) + valueBytes(wanted?.value ?? ""),
    0,
  );

/**
 * Writes each group only if its keys are still as the plan saw them, so no concurrent write is
 * lost. Returns for each the revision at which it was written, or null.
 */
export async function writeBatch(
  context: Context,
  batch: readonly Group[],
): Promise<(number | null)[]> {
  const kept = await readKeptValues(context, batch);
  const nowMs = context.wallMs();
  const writes = batch.map((group) => ({
    if: group.map(conditionOf),
    then: group.map((difference) => operationOf(difference, kept, nowMs)),
  }));
  return writeEach(context, writes);
}

async function readKeptValues(
  { client, signal }: Context,
  batch: readonly Group[],
): Promise<Values> {
  const then = batch
    .flat()
    .filter(({ wanted }) => wanted?.value instanceof KeptValue)
    .map(({ key }) => ({ get: key }));
  if (then.length === 0) return new Map();
  const { results } = await client.txn({ then }, { signal });
  if (!results) throw new Error("the node did not return the values that it read");
  return new Map(results.flatMap(({ item }) => (item ? [[item.key, item.value]] : [])));
}

const conditionOf = ({ key, key_encoding, modRevision }: Difference) => ({
  key,
  ...(key_encoding && { key_encoding }),
  mod_revision: modRevision,
});

function operationOf(difference: Difference, kept: Values, nowMs: number): Operation {
  const { key, key_encoding, wanted } = difference;
  const encoding = key_encoding && { key_encoding };
  if (wanted === null) return { delete: key, ...encoding };
  const { expiresAtMs } = wanted;
  // If a kept value has changed or is gone, the condition on its key fails.
  const value = wanted.value instanceof KeptValue ? (kept.get(key) ?? null) : wanted.value;
  const ttl = expiresAtMs !== null && { ttlMs: Math.max(1, Math.ceil(expiresAtMs - nowMs)) };
  return { set: key, value, ...encoding, ...ttl };
}
