/** Reads and writes the queue of a lock: the entries under its name, ordered by creation. */
import { runSlice, type Sliced, sortInSlices } from "../../base/sliced";
import { nextTurn } from "../../base/turns";
import type { LockEntry } from "../../model/service-request";
import {
  type KeySpan,
  type Operation,
  type OperationResult,
  spanOfPrefix,
  type Txn,
} from "../../model/txn";
import type { AccountId, Key, KeyValue, Revision } from "../../model/types";
import type { Caller } from "../caller";

/** How many keys of a queue are copied or examined per turn of the event loop. */
const SLICE_UNITS = 2048;

export interface LockQueue {
  readonly revision: Revision;
  /** The holder, then the waiters, in order. */
  readonly entries: readonly LockEntry[];
  /** The keys under the name that are not lock entries, oldest first. */
  readonly others: readonly LockEntry[];
  /** The index in `entries` of each key. */
  readonly positions: ReadonlyMap<Key, number>;
}

export const toLockEntry = (item: KeyValue): LockEntry => ({ ...item, token: item.createRevision });

/** The range that holds the entries of a lock. */
export const spanOfLock = (name: Key) => spanOfPrefix(`${name}/` as Key);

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
export async function readLockQueue(
  caller: Caller,
  name: Key,
  at: Revision | null = null,
): Promise<LockQueue> {
  const { items, revision } = await read(caller, [spanOfLock(name)], { at, keysOnly: true });
  return runInTurns(caller, toQueue(items, revision));
}

function* toQueue(items: readonly LockEntry[], revision: Revision): Sliced<LockQueue> {
  const entries: LockEntry[] = [];
  const others: LockEntry[] = [];
  const positions = new Map<Key, number>();
  for (const item of items) {
    if (isLockEntry(item)) positions.set(item.key, entries.push(item) - 1);
    else others.push(item);
    yield 1;
  }
  return { revision, entries, others, positions };
}

interface SharedRead {
  readonly account: AccountId;
  readonly result: Promise<LockQueue>;
  hasStarted: boolean;
}

/** The latest unfinished read of each queue, by connection. */
const sharedReads = new WeakMap<object, Map<Key, SharedRead>>();

/**
 * Like `readLockQueue`, but the waiters on one connection share their reads, which would otherwise
 * take quadratic time. A caller joins only a read that has not started, so it stays linearizable.
 */
export function readLockQueueTogether(caller: Caller, name: Key): Promise<LockQueue> {
  const { connection } = caller.options;
  if (connection === undefined) return readLockQueue(caller, name);
  const reads = sharedReads.get(connection) ?? new Map<Key, SharedRead>();
  sharedReads.set(connection, reads);
  const latest = reads.get(name);
  if (latest?.hasStarted === false && latest.account === caller.accountId) return latest.result;
  const start = () => {
    next.hasStarted = true;
    return readLockQueue(caller, name).finally(() => {
      if (reads.get(name) === next) reads.delete(name);
    });
  };
  const result = (latest?.result ?? Promise.resolve()).then(start, start);
  const next: SharedRead = { account: caller.accountId, result, hasStarted: false };
  reads.set(name, next);
  return result;
}

/** Reads the entries with their values, but not the values of any data under the name. */
export async function readLockEntries(
  caller: Caller,
  name: Key,
  at: Revision | null = null,
): Promise<Pick<LockQueue, "entries" | "revision">> {
  const queue = await readLockQueue(caller, name, at);
  if (queue.entries.length === 0) return queue;
  const hasData = queue.others.length > 0;
  const spans = hasData ? queue.entries.map(({ key }) => ({ key, end: null })) : [spanOfLock(name)];
  const { items, revision } = await read(caller, spans, { at, keysOnly: false });
  const { entries } = await runInTurns(caller, toQueue(items, revision));
  // Reading key by key misses newer entries, so a watch must continue from the first read.
  return { revision: hasData ? queue.revision : revision, entries };
}

async function read(
  caller: Caller,
  spans: readonly KeySpan[],
  { at, keysOnly }: { readonly at: Revision | null; readonly keysOnly: boolean },
): Promise<{ readonly revision: Revision; readonly items: readonly LockEntry[] }> {
  // The store is empty at revision 0, which a range would take for the current revision.
  if (at === 0) return { revision: at, items: [] };
  const options = { limit: 0, revision: at ?? 0, keysOnly, countOnly: false };
  const success = spans.map((span): Operation => ({ op: "range", ...span, options }));
  const command = { op: "txn", idempotencyKey: null, compares: [], success, failure: [] } as const;
  const { release, results, revision } = await caller.run({ kind: "txn", command });
  try {
    return {
      revision: at ?? revision,
      items: await runInTurns(caller, sortedItems(results ?? [])),
    };
  } finally {
    release?.();
  }
}

function* sortedItems(results: readonly OperationResult[]): Sliced<LockEntry[]> {
  const items: LockEntry[] = [];
  for (const result of results) {
    for (const item of result.op === "range" ? result.items : []) {
      items.push(toLockEntry(item));
      yield 1;
    }
  }
  return yield* sortInSlices(items, (one, other) => one.token - other.token);
}

async function runInTurns<Result>({ environment }: Caller, work: Sliced<Result>): Promise<Result> {
  for (;;) {
    const step = runSlice(work, SLICE_UNITS);
    if (step.done) return step.value;
    await nextTurn(environment.clock);
  }
}

/** Changes the queue. The idempotency key lets the node retry after losing its leader. */
export function writeEntry(caller: Caller, txn: Txn, sharedKey: string | null = null) {
  const command = { op: "txn", idempotencyKey: sharedKey ?? caller.uniqueId(), ...txn } as const;
  return caller.run({ kind: "txn", command });
}
