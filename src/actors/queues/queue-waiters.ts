/**
 * Follows the queues that this node's clients work on, to wake their workers and to find the claims
 * of dead ones. A waiting worker writes nothing, and nothing here is replicated.
 */
import { queueKey } from "../../model/queue/keys";
import type { Claim } from "../../model/queue/requests";
import type { Key } from "../../model/types";
import type { KvReader } from "../../store/kv/kv-reader";
import { every, type Interval, type Module } from "../raft/module";
import type { Clock } from "../runtime/clock";
import { type OnQueueKey, QueueChanges } from "./queue-changes";
import { type Waiter, WaitingWorkers } from "./waiting-workers";

/** A queue without waiters is followed for one to two such periods, which saves its search. */
const IDLE_MS = 30_000;
/** The most queues without waiters that are followed. */
const IDLE_QUEUES_MAX = 10_000;
const REFUSED_RETRY_MS = 2_000;

export interface QueueWaitersOptions {
  readonly clock: Clock;
  readonly projection: Pick<KvReader, "changes" | "queues" | "revision">;
}

/** The claims of dead workers that one request should end. It must call `release` afterwards. */
export interface Orphans {
  readonly claims: readonly Claim[];
  /** After a refusal, as under an alarm, the node waits before it offers them again. */
  readonly release: (wasRefused?: boolean) => void;
}

export class QueueWaiters implements Module {
  /** How many wakes this node has sent. The test kit sees by it that a client is about to act. */
  wakeCount = 0;
  readonly #options: QueueWaitersOptions;
  readonly #changes: QueueChanges;
  readonly #queues = new Map<Key, WaitingWorkers>();
  /** The queues that were used since the last sweep. */
  readonly #used = new Set<Key>();
  readonly #sweeps: Interval;
  #isStopped = false;

  constructor(options: QueueWaitersOptions) {
    this.#options = options;
    this.#changes = new QueueChanges(options.projection.changes);
    this.#sweeps = every(options.clock, IDLE_MS, () => this.#dropIdle());
  }

  /** Wakes a worker whenever it should send a request. Returns a function that ends that. */
  add(queue: Key, waiter: Waiter): () => void {
    const workers = this.#follow(queue);
    const wake: Waiter["wake"] = (reason) => {
      this.wakeCount++;
      waiter.wake(reason);
    };
    const counted = { ...waiter, wake };
    workers.add(counted);
    return () => workers.remove(counted);
  }

  /** Returns null if there are none, or if another request is ending them. */
  takeOrphans(queue: Key): Orphans | null {
    const workers = this.#follow(queue);
    const { dead } = workers;
    const { clock } = this.#options;
    if (clock.nowMs() < dead.takenUntilMs) return null;
    workers.noteChanges();
    const claims = dead.findOrphans();
    if (dead.isSearching) workers.checkSoon();
    if (claims.length === 0) return null;
    dead.takenUntilMs = Number.POSITIVE_INFINITY;
    const release = (wasRefused = false) => {
      dead.takenUntilMs = wasRefused ? clock.nowMs() + REFUSED_RETRY_MS : 0;
    };
    return { claims, release };
  }

  onEntryApplied(): void {
    if (this.#queues.size > 0 && !this.#changes.read(this.#onKey)) this.onInstalled();
  }

  onInstalled(): void {
    this.#changes.skip();
    for (const workers of this.#queues.values()) workers.onAllChanged();
  }

  stop(): void {
    this.#isStopped = true;
    this.#sweeps.stop();
    for (const workers of this.#queues.values()) workers.close();
    this.#queues.clear();
  }

  readonly #onKey: OnQueueKey = (queue, folder, key, isDelete) => {
    const workers = this.#queues.get(queue);
    if (workers === undefined) return;
    if (folder === "active" || folder === "workers") {
      const [worker = ""] = key.slice(queueKey(queue, folder).length).split("/", 1);
      workers.onWorkerChanged(worker as Key, folder === "active" && !isDelete);
    }
    workers.checkSoon();
  };

  #follow(queue: Key): WaitingWorkers {
    const known = this.#queues.get(queue);
    if (known === undefined && this.#used.size >= IDLE_QUEUES_MAX) this.#dropIdle();
    this.#used.add(queue);
    if (known !== undefined) return known;
    const workers = new WaitingWorkers(queue, this.#options);
    if (this.#isStopped) {
      workers.close();
      return workers;
    }
    if (this.#queues.size === 0) this.#changes.skip();
    this.#queues.set(queue, workers);
    this.#sweeps.start();
    return workers;
  }

  #dropIdle(): void {
    for (const [queue, workers] of this.#queues) {
      if (workers.size > 0 || this.#used.has(queue)) continue;
      workers.close();
      this.#queues.delete(queue);
    }
    this.#used.clear();
    if (this.#queues.size === 0) this.#sweeps.stop();
  }
}
