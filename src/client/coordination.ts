/** What programs do together: hear of changes, own something while they live, take turns. */
import type { CallOptions } from "./call";
import type { Calls } from "./calls";
import { isClientError } from "./errors";
import type { HearOptions } from "./event-stream";
import { refused } from "./faults";
import { Lease } from "./lease";
import { Leases } from "./leases";
import { leavable, withSchema } from "./leavable";
import { LEASE_TTL_MS_DEFAULT, REOPEN_MS_MAX } from "./limits";
import { guardLock } from "./lock-guard";
import {
  type Acquired,
  acquire,
  type Leader,
  type LockOptions,
  leaders,
  mayPass,
  timeoutOfWait,
  type Work,
} from "./locks";
import type { SchemaOption } from "./options";
import { Registration } from "./registration";
import { pathOfKey, pathWith } from "./requests";
import { validatedItem } from "./schema";
import { watchState } from "./state-watch";
import { pause } from "./surroundings";
import type { NewValue, Storable, StoredValue } from "./values";
import { validatedRevision, type WatchedRevision, type WatchOptions, watch } from "./watch";

type LeaseOptions = CallOptions & { readonly ttlMs?: number | undefined };

/** The part of a client that lasts longer than a call. */
export class Coordination {
  /** Leases that do not renew themselves. */
  readonly leases: Leases;
  /** @internal */
  protected readonly calls: Calls;

  /** @internal */
  constructor(calls: Calls) {
    this.calls = calls;
    this.leases = new Leases(calls);
  }

  /**
   * The changes of some keys as they happen, a revision at a time: in order, each once, none left
   * out. Goes on at another node when a connection breaks, until `signal` is aborted or the loop is
   * left. The watch begins with the first turn of the loop; `timeoutMs` is for that.
   */
  watch<Value = StoredValue>(
    options: WatchOptions & SchemaOption<Value>,
  ): AsyncGenerator<WatchedRevision<Value>, void, undefined> {
    const revisions = leavable(this.calls, "watch", options, (calls, bounded) => {
      const all = bounded.initial ? watchState(calls, bounded) : watch(calls, bounded);
      return withSchema(all, bounded.schema, validatedRevision);
    });
    return revisions as AsyncGenerator<WatchedRevision<Value>, void, undefined>;
  }

  /**
   * A lease that renews itself until it is ended. Keys that are set with its `id` are deleted when
   * it ends, and after `ttlMs`, by default 10 s, if this program dies.
   */
  async lease(options: LeaseOptions = {}): Promise<Lease> {
    this.calls.checkOptions("lease", options);
    return this.grant(options, { outlastsOutages: false });
  }

  /**
   * Sets `key`, and keeps it set until that is ended, through outages of the cluster and pauses of
   * this program. It is deleted after `ttlMs`, by default 10 s, if this program dies.
   */
  async register<Value>(
    key: string,
    value: NewValue | (Value & Storable<Value>),
    options: LeaseOptions = {},
  ): Promise<Registration> {
    const { calls } = this;
    calls.checkOptions("register", options);
    // What no path can name could neither be read again nor deleted.
    pathOfKey(key);
    const grant = ({ signal, timeoutMs }: CallOptions) =>
      this.grant({ ttlMs: options.ttlMs, signal, timeoutMs }, { outlastsOutages: true });
    return new Registration({ calls, grant, key }).begin(value, options);
  }

  /**
   * Acquires the lock `name`, calls `work`, releases the lock, and returns what `work` returned.
   * **Errors**: those of `work`; `lock_held` if the lock was not free in time; `lease_not_found` if
   * the lock was lost before `work` had ended, so that another client may have acquired it.
   */
  async lock<Result>(name: string, work: Work<Result>, options: LockOptions = {}): Promise<Result> {
    this.checkLock("lock", work, options);
    return this.hold(pathWith("/v1/locks/", name), work, options);
  }

  /** Waits to be elected, then calls `work` as `lock` does. Others can read its `value`. */
  async elect<Result>(
    name: string,
    work: Work<Result>,
    options: LockOptions = {},
  ): Promise<Result> {
    this.checkLock("elect", work, options);
    return this.hold(pathWith("/v1/elections/", name), work, options);
  }

  /**
   * Yields the present leader, then each new one; null while there is none. After an outage that
   * `onLost` was told of, it yields the present one again.
   */
  leaders<Value = StoredValue>(
    name: string,
    options: HearOptions & SchemaOption<Value> = {},
  ): AsyncGenerator<Leader<Value> | null, void, undefined> {
    const path = pathWith("/v1/elections/", name);
    const all = leavable(this.calls, "leaders", options, (calls, bounded) =>
      withSchema(
        leaders(calls, path, bounded),
        bounded.schema,
        async (leader, schema) => leader && validatedItem(leader, schema),
      ),
    );
    return all as AsyncGenerator<Leader<Value> | null, void, undefined>;
  }

  private checkLock(call: string, work: unknown, options: unknown): void {
    if (typeof work !== "function") {
      throw refused(`the second argument must be a function: ${call}(name, work, options)`);
    }
    this.calls.checkOptions(call, options);
  }

  private async hold<Result>(
    path: string,
    work: Work<Result>,
    options: LockOptions,
  ): Promise<Result> {
    const { key, lease, token } = await this.enter(path, options);
    const ends = options.signal === undefined ? [] : [options.signal];
    void guardLock(this.calls.apart(), { key, lease, token });
    let result: Result;
    try {
      result = await work(token, AbortSignal.any([lease.signal, ...ends]), key, lease);
      lease.assertKept();
    } catch (error) {
      // The work gets a signal that ends its calls when the lock is lost.
      const isLost = isClientError(error, "aborted") && lease.signal.aborted;
      await lease.abandon();
      throw isLost ? lease.signal.reason : error;
    }
    await lease.release(key, options);
    return result;
  }

  private async grant(
    options: LeaseOptions,
    { outlastsOutages }: { readonly outlastsOutages: boolean },
  ): Promise<Lease> {
    const { surroundings } = this.calls;
    const renewedAtMs = surroundings.nowMs();
    const granted = await this.leases.grant(options.ttlMs ?? LEASE_TTL_MS_DEFAULT, options);
    return new Lease(surroundings, this.leases, granted, { outlastsOutages, renewedAtMs });
  }

  /**
   * Waits for a lock. An outage costs neither the wait nor the place in the queue; where the lease
   * has ended all the same, it gets a new one.
   */
  private async enter(path: string, options: LockOptions): Promise<Held> {
    const { surroundings } = this.calls;
    const { signal, waitMs = Number.POSITIVE_INFINITY } = options;
    let calls: Calls | null = null;
    const endsAtMs = surroundings.nowMs() + waitMs;
    let lease: Lease | null = null;
    for (let hasWaited = false; ; ) {
      try {
        const leftMs = () => Math.max(0, endsAtMs - surroundings.nowMs());
        // A single try is bounded like any other call, a wait by its own end.
        const timeoutMs = () => (waitMs === 0 ? options.timeoutMs : timeoutOfWait(leftMs()));
        const bounded = hasWaited ? { ...options, timeoutMs: timeoutMs() } : options;
        lease ??= await this.grant(bounded, { outlastsOutages: true });
        hasWaited = true;
        const wish = { ...options, timeoutMs: timeoutMs(), waitMs: leftMs() };
        // Begins with the node that has granted the lease: another one may hang.
        calls ??= this.calls.apart();
        const acquired = await acquire(calls, { lease, path }, wish);
        return { ...acquired, lease: await lease.afterWait(options) };
      } catch (error) {
        const isLost = isClientError(error, "lease_not_found");
        const hasTime = !signal?.aborted && surroundings.nowMs() < endsAtMs;
        const goesOn = hasTime && (isLost || (hasWaited && mayPass(error)));
        if (lease !== null && (isLost || !goesOn)) {
          await lease.abandon();
          lease = null;
        }
        if (!goesOn) throw error;
      }
      await pause(surroundings, surroundings.random() * REOPEN_MS_MAX, signal);
    }
  }
}

interface Held extends Acquired {
  readonly lease: Lease;
}
