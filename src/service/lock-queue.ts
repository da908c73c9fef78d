/** The keys under a lock's name: which of them are lock entries, and in which order they queue. */
import type { NodeHandle } from "../actors/node-handle";
import { refused } from "../model/errors";
import { type KeySpan, type Operation, spanOfPrefix } from "../model/txn";
import type { Key, KeyValue, Revision } from "../model/types";
import { decidedAs } from "./decisions";

/** The entry of a lock's holder or of a waiter. In an election, its value is the candidate's. */
export interface LockPlace extends KeyValue {
  readonly token: Revision;
}

export interface LockQueue {
  readonly revision: Revision;
  /** The holder, then the waiters, in order. */
  readonly places: readonly LockPlace[];
  /** The keys under the name that are not lock entries, oldest first. */
  readonly others: readonly LockPlace[];
}

export const placeOf = (item: KeyValue): LockPlace => ({ ...item, token: item.createRevision });

/** The range that holds the entries of a lock. */
export const placesOf = (name: Key) => spanOfPrefix(`${name}/` as Key);

/**
 * A lock entry is named after its own lease. Balsa writes the ID in hex; clients of etcd treat it
 * as signed, and some write it in decimal.
 */
export function isLockEntry({ key, lease }: KeyValue): boolean {
  if (lease === undefined) return false;
  const suffix = key.slice(key.lastIndexOf("/") + 1);
  const signed = BigInt.asIntN(64, BigInt(lease));
  return [lease.toString(16), signed.toString(16), signed.toString()].includes(suffix);
}

/** Reads the queue without values, which may be larger than a response. */
export async function queueOf(node: NodeHandle, name: Key, timeoutMs: number): Promise<LockQueue> {
  const { items, revision } = await read(node, [placesOf(name)], { keysOnly: true, timeoutMs });
  const others = items.filter((item) => !isLockEntry(item));
  return { revision, places: items.filter(isLockEntry), others };
}

/** Reads the entries with their values, but not the values of any data under the name. */
export async function entriesOf(
  node: NodeHandle,
  name: Key,
  timeoutMs: number,
): Promise<Omit<LockQueue, "others">> {
  const queue = await queueOf(node, name, timeoutMs);
  if (queue.places.length === 0) return queue;
  const hasData = queue.others.length > 0;
  const spans = hasData ? queue.places.map(({ key }) => ({ key, end: null })) : [placesOf(name)];
  const { items, revision } = await read(node, spans, { keysOnly: false, timeoutMs });
  // Reading key by key misses newer entries, so a watch must continue from the first read.
  return { revision: hasData ? queue.revision : revision, places: items.filter(isLockEntry) };
}

async function read(
  node: NodeHandle,
  spans: readonly KeySpan[],
  { keysOnly, timeoutMs }: { readonly keysOnly: boolean; readonly timeoutMs: number },
): Promise<{ readonly revision: Revision; readonly items: readonly LockPlace[] }> {
  const options = { limit: 0, revision: 0, keysOnly, countOnly: false };
  const success = spans.map((span): Operation => ({ op: "range", ...span, options }));
  const txn = { compares: [], success, failure: [] };
  const { release, result, results } = await node.transact(txn, {
    idempotencyKey: null,
    timeoutMs,
  });
  release?.();
  const { revision } = decidedAs(["txn"], result);
  if (!results) throw refused("too_large", "the keys under this name are too large to list");
  const items = results.flatMap((one) => (one.op === "range" ? one.items.map(placeOf) : []));
  return { revision, items: items.sort((one, other) => one.token - other.token) };
}
