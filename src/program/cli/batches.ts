/** Divides many writes into transactions. */
import type { Txn } from "../../client/index";
import { TXN_BYTES_MAX } from "../../model/limits";
import { createCollector } from "../../platform/memory";
import type { Context } from "./context";

/** Leaves space for the keys, and for JSON escapes within the limit of a request body. */
export const BATCH_BYTES_MAX = TXN_BYTES_MAX / 2;

/** Roughly the garbage that parsing or planning one job leaves. */
export const JOB_GARBAGE_BYTES = 4096;

/** Yields the keys of jobs, and collects the garbage that parsing them leaves. */
export function* collectingGarbage<Item>(items: Iterable<Item>): Generator<Item> {
  const collect = createCollector();
  for (const item of items) {
    collect(JOB_GARBAGE_BYTES);
    yield item;
  }
}

/** Yields groups of at most `countMax` items that each fit into one transaction. */
export function* inTransactions<Item>(
  items: Iterable<Item>,
  countMax: number,
  bytesOf: (item: Item) => number,
): Generator<readonly Item[]> {
  let batch: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    const size = bytesOf(item);
    const isFull = batch.length === countMax || bytes + size > BATCH_BYTES_MAX;
    if (isFull && batch.length > 0) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(item);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}

/**
 * Sends conditional writes in one transaction. Returns for each the revision at which it was
 * written, or null if its conditions did not hold.
 */
export async function writeEach(
  { client, signal }: Context,
  writes: readonly Txn[],
): Promise<(number | null)[]> {
  const { results, revision } = await client.txn({ then: writes }, { signal });
  if (!results) throw new Error("the node did not report which keys it wrote");
  return results.map(({ succeeded }) => (succeeded ? revision : null));
}
