/**
 * Keeps each long lock queue in memory, once per node, and updates it from one watch. Joining a
 * queue and releasing a lock then take the same time however many requests are waiting.
 */
import { RequestError } from "../../../model/errors";
import { type Key, type Revision, revision } from "../../../model/types";
import type { Watch, WatchMessage } from "../../../model/watch";
import type { Caller, Environment } from "../caller";
import { sleep } from "../sleep";
import { type LockQueue, readLockQueue, spanOfLock } from "./queue";

/** A shorter queue is cheap to read, and not worth a watch. */
export const CACHED_LENGTH_MIN = 16;

interface Cache {
  readonly queues: Map<Key, WatchedQueue>;
  /** Full reads in progress. They never reject. */
  readonly loads: Map<Key, Promise<unknown>>;
}

const caches = new WeakMap<Environment, Cache>();

/**
 * A linearizable read of a queue, with the caller's rights and without values. The result may be
 * shared and updated in place, so use it before the next `await`.
 */
export async function currentLockQueue(caller: Caller, name: Key): Promise<LockQueue> {
  const { loads, queues } = caches.getOrInsertComputed(caller.environment, () => ({
    queues: new Map(),
    loads: new Map(),
  }));
  for (let hasWaited = false; ; hasWaited = true) {
    const cached = await queues.get(name)?.read(caller);
    if (cached) return cached;
    // Waiting for another request's read keeps a burst of requests from all reading a long queue.
    if (hasWaited || !(loads.has(name) || queues.has(name))) break;
    await loads.get(name);
  }
  const load = readLockQueue(caller, name).then((queue) => {
    if (queue.length >= CACHED_LENGTH_MIN && !queues.has(name)) {
      const watched = new WatchedQueue(name, queue, () => queues.delete(name));
      queues.set(name, watched);
      watched.start(caller);
    }
    return queue;
  });
  if (!loads.has(name)) {
    const forget = () => loads.delete(name);
    loads.set(name, load.then(forget, forget));
  }
  return load;
}

/** A queue that follows its keys. It always shows a complete revision, even after it is closed. */
class WatchedQueue {
  readonly #name: Key;
  readonly #queue: LockQueue;
  readonly #onClosed: () => void;
  /** The reads that wait for the watch, with the revision that each needs. */
  readonly #readers = new Map<AbortController, Revision>();
  #watch: Watch | undefined;
  #isClosed = false;

  constructor(name: Key, queue: LockQueue, onClosed: () => void) {
    this.#name = name;
    this.#queue = queue;
    this.#onClosed = onClosed;
  }

  /** The watch belongs to no account, because `read` authorizes each caller. */
  start({ environment, options }: Caller): void {
    const from = revision(this.#queue.revision + 1);
    const request = { spans: [spanOfLock(this.#name)], from, wantsPrevious: false };
    const sink = (message: WatchMessage) => this.#receive(message);
    environment.node.watch(request, options.timeoutMs, sink, (result) => {
      if (result instanceof RequestError) this.#close();
      else this.#watch = result;
    });
  }

  /** Returns the queue once it has all writes that preceded the call, or null if it cannot. */
  async read(caller: Caller): Promise<LockQueue | null> {
    // The branch that never runs makes this empty read require the right to read the queue.
    const options = { limit: 0, revision: 0, keysOnly: true, countOnly: false };
    const failure = [{ op: "range", ...spanOfLock(this.#name), options }] as const;
    const command = {
      op: "txn",
      idempotencyKey: null,
      compares: [],
      success: [],
      failure,
    } as const;
    const request = { kind: "txn", command } as const;
    const { release, revision: needed } = await caller.run(request);
    release?.();
    if (this.#queue.revision < needed && !this.#isClosed) {
      const reached = new AbortController();
      this.#readers.set(reached, needed);
      this.#watch?.requestProgress();
      await sleep(caller.environment.clock, caller.options.timeoutMs, reached.signal);
      this.#readers.delete(reached);
    }
    const refusal = caller.refusal(request);
    if (refusal !== null) throw refusal;
    return this.#queue.revision >= needed ? this.#queue : null;
  }

  #receive(message: WatchMessage): boolean {
    const queue = this.#queue;
    // After a revision that comes in parts or reorders entries, the next request reads the queue.
    const isFollowing =
      message.kind === "changes"
        ? !message.more && queue.advance(message.revision, message.changes)
        : message.kind === "progress" && queue.advance(message.revision, []);
    if (!isFollowing || queue.length < CACHED_LENGTH_MIN / 2) this.#close();
    // Every reader has requested progress, so the readers are not scanned for each change.
    else if (message.kind === "progress") this.#wakeReaders(queue.revision);
    return true;
  }

  #wakeReaders(reached: number): void {
    for (const [reader, needed] of this.#readers) if (needed <= reached) reader.abort();
  }

  #close(): void {
    this.#isClosed = true;
    this.#watch?.cancel();
    this.#onClosed();
    this.#wakeReaders(Number.POSITIVE_INFINITY);
  }
}
