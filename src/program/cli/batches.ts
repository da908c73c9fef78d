/** Divides many writes into transactions. */
import { TXN_BYTES_MAX } from "../../model/limits";

/** Leaves space for the keys, and for JSON escapes within the limit of a request body. */
const BATCH_BYTES_MAX = TXN_BYTES_MAX / 2;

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
