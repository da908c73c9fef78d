/**
 * A worker's membership in a queue: its lease, its key and its watch. When the lease is lost, so
 * are all claims of the session, and the worker opens a new one.
 */

import { reopenDelayMs, retryUntilAborted } from "../calls/retry-loop";
import type { Lease } from "../coordination/renewed-lease";
import type { CallOptions } from "../http/call";
import { watch } from "../keys/watch";
import { isClientError } from "../model/errors";
import { type Emit, failure } from "../model/events";
import { REFUSED_RETRY_MS } from "../model/limits";
import type { WatchedRevision } from "../model/results";
import type { ClaimStore } from "./claims";
import type { WorkerOptions } from "./options";

interface Retrying {
  readonly store: ClaimStore;
  readonly emit: Emit;
  readonly signal: AbortSignal;
}

/** Repeats a request until it succeeds, and reports each failure. Throws only if it is aborted. */
export async function retry<Result>(
  { emit, signal, store }: Retrying,
  request: (bounds: CallOptions) => Promise<Result>,
): Promise<Result> {
  const { runtime } = store.client.calls;
  const attempt = () => {
    signal.throwIfAborted();
    return request({ signal });
  };
  try {
    return await retryUntilAborted(runtime, signal, attempt, (error) => {
      emit({ source: "worker", type: "retrying", name: store.name, ...failure(error) });
      // Refusals are retried too, because an operator can restore rights or free space.
      const isBrief = isClientError(error) && (error.facts.retryable || error.code === "compacted");
      return isBrief ? reopenDelayMs(runtime) : REFUSED_RETRY_MS;
    });
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  }
}

export class WorkerSession {
  /** Workers whose claims must be recovered. Null stands for any worker. */
  readonly deadWorkers = new Set<string | null>();
  /** Aborted when the claims of this session may have become invalid. */
  readonly signal: AbortSignal;
  /** The latest revision at which a job may have been enqueued, and at which the head was read. */
  private enqueuedRevision = 0;
  private readRevision = 0;
  private readonly clusterId: string | null;
  private left: Promise<void> | null = null;
  /** Ends the current `sleep`. */
  wake: () => void = () => {};

  private constructor(
    private readonly store: ClaimStore,
    readonly id: string,
    private readonly lease: Lease,
    private readonly emit: Emit,
  ) {
    this.signal = lease.signal;
    this.clusterId = store.client.calls.cluster.id;
    this.signal.addEventListener("abort", () => this.wake());
  }

  /** Joins the queue. Throws if the cluster is unavailable or refuses the worker. */
  static async open(store: ClaimStore, options: WorkerOptions): Promise<WorkerSession> {
    const { calls } = store.client;
    const bounds = { signal: options.signal, timeoutMs: options.timeoutMs };
    // An account that cannot read the queue fails here, and not later in the background.
    await store.readHead(1, bounds);
    const lease = await store.client.lease(options);
    const id = calls.runtime.drawIdempotencyKey();
    const session = new WorkerSession(store, id, lease, calls.emitter(options));
    try {
      await store.join(id, lease.id, bounds);
    } catch (error) {
      await session.leave();
      throw error;
    }
    // The retries throw when the session is lost, which the worker learns from the signal.
    session.retry(() => session.follow()).catch(() => {});
    return session;
  }

  get leaseId(): string {
    return this.lease.id;
  }

  /** Whether a job may have been enqueued since the head of the queue was read. */
  get hasNewJobs(): boolean {
    return this.enqueuedRevision > this.readRevision;
  }

  markRead(revision: number): void {
    this.readRevision = revision;
  }

  /** Repeats a request until it succeeds. Throws when the session is lost. */
  retry<Result>(request: (bounds: CallOptions) => Promise<Result>): Promise<Result> {
    const { emit, signal, store } = this;
    return retry({ emit, signal, store }, (bounds) => {
      this.assertKept();
      return request(bounds);
    });
  }

  /** Throws if the session is lost. The revisions of a restored cluster identify no claims. */
  assertKept(): void {
    if (this.isClusterReplaced) this.lease.onClusterReplaced();
    this.lease.assertKept();
  }

  onKeyDeleted(): void {
    this.lease.onKeyDeleted(this.store.key("workers", this.id));
  }

  /** Waits for `wake`, a change in the queue or the loss of the session, for at most `delayMs`. */
  sleep(delayMs: number | null): Promise<void> {
    return new Promise((resolve) => {
      const { runtime } = this.store.client.calls;
      const cancelTimer = delayMs === null ? null : runtime.after(delayMs, resolve);
      this.wake = () => {
        cancelTimer?.();
        resolve();
      };
    });
  }

  /** Gives up the claims of this session. If no node responds, its lease expires. */
  leave(): Promise<void> {
    // In a restored cluster, the ID of the lease may belong to another client.
    if (this.isClusterReplaced) this.lease.onClusterReplaced();
    else this.left ??= this.lease.abandon();
    return this.left ?? Promise.resolve();
  }

  private get isClusterReplaced(): boolean {
    return this.store.client.calls.cluster.isReplaced(this.clusterId);
  }

  /** Watches the queue until the session is lost or the watch fails. */
  private async follow(): Promise<void> {
    const { emit, signal, store } = this;
    const prefix = [store.key("ready"), store.key("delayed"), store.key("workers")];
    const onLost = (message: string) =>
      emit({ source: "worker", type: "retrying", name: store.name, ...failure(Error(message)) });
    const options = { prefix, progress: true, onLost, signal };
    let isFirst = true;
    for await (const update of watch(store.client.calls.fork(), options, this.clusterId)) {
      // Anything may have happened before the watch started.
      if (isFirst) {
        this.enqueuedRevision = update.revision;
        this.deadWorkers.add(null);
        this.wake();
      }
      isFirst = false;
      this.record(update);
    }
  }

  private record({ events, revision }: WatchedRevision): void {
    const workers = this.store.key("workers");
    for (const { key, type } of events) {
      if (!key.startsWith(workers)) {
        if (type === "set") this.enqueuedRevision = revision;
      } else if (type === "delete") {
        const worker = key.slice(workers.length);
        if (worker === this.id) this.onKeyDeleted();
        else this.deadWorkers.add(worker);
      }
    }
    if (this.hasNewJobs || this.deadWorkers.size > 0) this.wake();
  }
}
