/** Reads and writes the queue of a lock: the entries under its name, ordered by creation. */
import { runSlice, type Sliced, sortInSlices } from "../../../base/sliced";
import { nextTurn } from "../../../base/turns";
import { isLockEntry } from "../../../model/lease";
import type { LockEntry } from "../../../model/service-request";
import {
  type KeySpan,
  type Operation,
  type OperationResult,
  spanOfPrefix,
  type Txn,
} from "../../../model/txn";
import type { Key, KeyValue, Revision } from "../../../model/types";
import type { WatchedChange } from "../../../model/watch";
import type { Caller } from "../caller";

/** How many keys of a queue are copied or examined per turn of the event loop. */
const SLICE_UNITS = 2048;

const NO_VALUE = { kind: "text", text: "" } as const;

interface Link {
  entry: LockEntry;
  previous: Link | undefined;
  next: Link | undefined;
}

/** The keys under a lock's name at one revision. The entries form a list, the holder first. */
export class LockQueue {
  /** The keys under the name that are not lock entries. */
  readonly others = new Map<Key, LockEntry>();
  /** In the order of the list. */
  readonly #byKey = new Map<Key, Link>();
  /** The first entry with each token. Entries share one if a transaction created them together. */
  readonly #byToken = new Map<Revision, Link>();
  #first: Link | undefined;
  #last: Link | undefined;

  constructor(public revision: Revision) {}

  get length(): number {
    return this.#byKey.size;
  }

  get first(): LockEntry | undefined {
    return this.#first?.entry;
  }

  get(key: Key): LockEntry | undefined {
    return this.#byKey.get(key)?.entry;
  }

  withToken(token: Revision): LockEntry | undefined {
    return this.#byToken.get(token)?.entry;
  }

  /** The entry just before `entry`. Without an argument, the last entry. */
  before(entry?: LockEntry): LockEntry | undefined {
    return (entry === undefined ? this.#last : this.#byKey.get(entry.key)?.previous)?.entry;
  }

  /**
   * The key that keeps `own` from holding the lock: the entry just before it, or else an older
   * leased key that is not an entry. That may be the lock of an etcd client with its own recipe.
   */
  predecessorOf(own?: LockEntry): LockEntry | undefined {
    const entry = this.before(own);
    if (entry !== undefined) return entry;
    const newest = own?.token ?? Number.POSITIVE_INFINITY;
    for (const other of this.others.values()) {
      if (other.lease !== undefined && other.token < newest) return other;
    }
    return undefined;
  }

  toArray(): LockEntry[] {
    return Array.from(this.#byKey.values(), ({ entry }) => entry);
  }

  /** Adds a key. A new entry goes to the end of the list. */
  set(entry: LockEntry): void {
    const { key, token } = entry;
    const known = this.#byKey.get(key);
    if (!isLockEntry(entry)) {
      this.others.set(key, entry);
    } else if (known !== undefined) {
      known.entry = entry;
    } else {
      const link: Link = { entry, previous: this.#last, next: undefined };
      if (this.#last === undefined) this.#first = link;
      else this.#last.next = link;
      this.#last = link;
      this.#byKey.set(key, link);
      if (!this.#byToken.has(token)) this.#byToken.set(token, link);
    }
  }

  /**
   * Applies all changes of a later revision, without their values. Returns false and changes
   * nothing unless they simply append, update or remove entries, so that the order stays known.
   */
  advance(revision: Revision, changes: readonly WatchedChange[]): boolean {
    let appended = 0;
    for (const { item, key } of changes) {
      if (item === null) continue;
      const known = this.get(key);
      if (known !== undefined) {
        if (known.token !== item.createRevision || !isLockEntry(item)) return false;
      } else if (isLockEntry(item) && (item.version > 1 || ++appended > 1)) return false;
    }
    for (const { item, key } of changes) {
      if (item !== null) this.set(toLockEntry({ ...item, value: NO_VALUE }));
      else if (!this.others.delete(key)) this.#unlink(key);
    }
    this.revision = revision;
    return true;
  }

  #unlink(key: Key): void {
    const link = this.#byKey.get(key);
    if (link === undefined) return;
    const { entry, next, previous } = link;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    this.#byKey.delete(key);
    if (this.#byToken.get(entry.token) !== link) return;
    if (next?.entry.token === entry.token) this.#byToken.set(entry.token, next);
    else this.#byToken.delete(entry.token);
  }
}

export const toLockEntry = (item: KeyValue): LockEntry => ({ ...item, token: item.createRevision });

/** The range that holds the entries of a lock. */
export const spanOfLock = (name: Key) => spanOfPrefix(`${name}/` as Key);

export interface EntryRead {
  readonly revision: Revision;
  /** Null if the key was absent at that revision, or was not a lock entry. */
  readonly token: Revision | null;
}

/** A linearizable read of one entry. */
export async function readEntry(caller: Caller, key: Key): Promise<EntryRead> {
  const range = { kind: "range", consistency: "linearizable", end: null, keysOnly: true } as const;
  const { items, release, revision } = await caller.run({ ...range, key });
  const [item] = items;
  release?.();
  return { revision, token: item !== undefined && isLockEntry(item) ? item.createRevision : null };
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
  const queue = new LockQueue(revision);
  for (const item of items) {
    queue.set(item);
    yield 1;
  }
  return queue;
}

/** Reads the entries with their values, but not the values of any data under the name. */
export async function readLockEntries(
  caller: Caller,
  name: Key,
  at: Revision | null = null,
): Promise<{ readonly entries: readonly LockEntry[]; readonly revision: Revision }> {
  const queue = await readLockQueue(caller, name, at);
  if (queue.length === 0) return { revision: queue.revision, entries: [] };
  const hasData = queue.others.size > 0;
  const spans = hasData
    ? queue.toArray().map(({ key }) => ({ key, end: null }))
    : [spanOfLock(name)];
  const { items, revision } = await read(caller, spans, { at, keysOnly: false });
  const entries = (await runInTurns(caller, toQueue(items, revision))).toArray();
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
