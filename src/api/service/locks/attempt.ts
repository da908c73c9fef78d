/**
 * One request for a lock. It creates the entry `name/LEASE`. If the queue was empty, the lease
 * holds the lock, after two round trips and two syncs; authentication can add one of each.
 * Otherwise the request watches the entry before its own, and reads the queue again after each
 * change. If the wait times out or the client disconnects, it withdraws its entry.
 *
 * A retry with the same lease uses the same entry, while the first attempt may still be running on
 * a paused node. Three rules keep that attempt from releasing a lock that its retry holds:
 *
 * 1. A request with an idempotency key deletes the entry only while its predecessor exists, when
 *    its wait times out. It never revokes a lease that it has granted, because retries share that.
 * 2. A request without a key revokes a lease that it has granted, which no retry knows. Otherwise
 *    it deletes only an entry that it has created, while that is unchanged or has a predecessor.
 * 3. A request that has found the entry cannot know whether its creator had a key. So it rewrites
 *    an unchanged entry before it reports the token.
 *
 * An entry with a predecessor has never held the lock. The log orders a rewrite and a deletion:
 * either the deletion fails, or the retry finds its entry gone and queues again.
 */
import { invalidRequest, RequestError } from "../../../model/errors";
import { isLockEntry } from "../../../model/lease";
import type { HeldLock, LockEntry, LockRequest } from "../../../model/service-request";
import type { Txn } from "../../../model/txn";
import { type Key, type Revision, revision } from "../../../model/types";
import type { Caller } from "../caller";
import { sleep } from "../sleep";
import { assertKeySize } from "../validation";
import { blockedBy, leaseEnded, lockUnavailable, withUnknownOutcome } from "./errors";
import { LockLease } from "./lease";
import { type EntryRead, type LockQueue, readEntry, writeEntry } from "./queue";
import { currentLockQueue } from "./queue-cache";
import { createTxn, deleteUnchangedTxn, deleteWaitingTxn, rewriteTxn } from "./txns";
import { addWaiter, hasWaiters } from "./waiters";

/** Throws `lock_held`, `lease_not_found`, or the errors of a write. */
export async function acquireLock(caller: Caller, request: LockRequest): Promise<HeldLock> {
  const endsAtMs = caller.environment.clock.nowMs() + request.waitMs;
  const lease = await LockLease.of(caller, request);
  return new LockAttempt(caller, request, lease, endsAtMs).run();
}

export class LockAttempt {
  readonly #caller: Caller;
  readonly #request: LockRequest;
  readonly #lease: LockLease;
  readonly #key: Key;
  /** Aborts when the client disconnects. */
  readonly #signal: AbortSignal;
  readonly #endsAtMs: number;
  /**
   * Whether the lease has an entry in the queue, and so may get the lock. It is the entry's token
   * if this request created it or continues its wait, or "found" if another request created it.
   */
  #entry: "none" | "found" | Revision;
  #hasWaited = false;

  constructor(caller: Caller, request: LockRequest, lease: LockLease, endsAtMs: number) {
    this.#caller = caller;
    this.#request = request;
    this.#lease = lease;
    this.#key = `${request.name}/${lease.id.toString(16)}` as Key;
    this.#signal = (caller.options.connection ?? new AbortController()).signal;
    this.#endsAtMs = endsAtMs;
    this.#entry = request.queuedToken ?? "none";
  }

  async run(): Promise<HeldLock> {
    const key = this.#key;
    const lease = this.#lease;
    assertKeySize(key.length);
    await lease.checkBeforeEntry();
    try {
      let token = await this.#enter();
      while (token === null && !this.#signal.aborted) token = await this.#followQueue();
      if (token === null || this.#signal.aborted) {
        throw invalidRequest("the connection closed before the lock was acquired");
      }
      const { id, ttlMs } = lease;
      return { key, lease: { id, ttlMs }, token, hasCreatedEntry: this.#entry === token };
    } catch (error) {
      const hasLeft = await this.#withdraw().catch(() => false);
      throw hasLeft || this.#entry === "none" ? error : withUnknownOutcome(error);
    }
  }

  // Entering the queue. These methods return the token if the lock was free, and otherwise null.

  /** Writes the entry and renews the lease in one commit. */
  async #enter(): Promise<Revision | null> {
    const checking = this.#lease.checkAlongsideEntry();
    const entering = this.#request.queuedToken === undefined ? this.#ensureQueued() : null;
    // A withdrawal must know whether the entry exists, so both settle before an error is thrown.
    const [checked, entered] = await Promise.allSettled([checking, entering]);
    if (checked.status === "rejected") {
      const failure: unknown = entered.status === "rejected" && entered.reason;
      const mayExist = failure instanceof RequestError && failure.facts.outcome === "unknown";
      throw mayExist ? withUnknownOutcome(checked.reason) : checked.reason;
    }
    const token = await entering;
    // Without a renewal, only a read of the queue shows that the lease has outlived the write.
    return this.#lease.ttlMs === null ? null : token;
  }

  /** Like `#enqueue`, but a retry needs no space to find its entry. */
  async #ensureQueued(): Promise<Revision | null> {
    try {
      const sharedKey = this.#sharedKey;
      return await (sharedKey === null ? this.#enqueue() : this.#enqueueShared(sharedKey));
    } catch (error) {
      if (!(error instanceof RequestError) || error.code !== "out_of_space") throw error;
      if ((await this.#readQueue()).get(this.#key) === undefined) throw error;
      this.#entry = "found";
      return null;
    }
  }

  /** Creates the entry unless it exists. */
  async #enqueue(sharedKey: string | null = null): Promise<Revision | null> {
    const entry = { key: this.#key, lease: this.#lease.id };
    const txn = createTxn(this.#request, entry, { isShared: sharedKey !== null });
    const result = await writeEntry(this.#caller, txn, sharedKey);
    const { revision: token, succeeded: wasAbsent } = result;
    const wasEmpty = wasAbsent && result.nested[0]?.succeeded === true;
    if (wasEmpty || (wasAbsent && this.#request.waitMs > 0)) this.#entry = token;
    else if (!wasAbsent && this.#entry === "none") this.#entry = "found";
    return wasEmpty ? token : null;
  }

  /**
   * Like `#enqueue`, in a transaction that retries share. That may return the cached token of an
   * entry that has left the queue, so the entry is read in the same round trip.
   */
  async #enqueueShared(sharedKey: string): Promise<Revision | null> {
    const entering = this.#enqueue(sharedKey);
    // A busy lock would waste that read. Without a token, the caller reads the whole queue.
    if (hasWaiters(this.#caller, this.#request.name)) return entering.then(() => null);
    const reading = readEntry(this.#caller, this.#key);
    // Only a token needs the read.
    reading.catch(() => {});
    const token = await entering;
    return token !== null && this.isCurrent(token, await reading) ? token : null;
  }

  /**
   * The client's idempotency key, if its retries share the transaction that creates the entry, and
   * so detect that the first attempt created it. With a new lease, the grant uses the key instead.
   */
  get #sharedKey(): string | null {
    const { idempotencyKey, waitMs } = this.#request;
    return waitMs > 0 && !this.#lease.isGranted ? idempotencyKey : null;
  }

  /**
   * Whether an entry that was created in an empty queue has held the lock during this request. It
   * holds the lock for as long as it exists, so it must be newer than the read, or be found by it.
   */
  private isCurrent(token: Revision, read: EntryRead): boolean {
    return token > read.revision || token === read.token;
  }

  // Waiting for the lock

  /** Reads the queue and takes one step. Returns the token once the lease holds the lock. */
  async #followQueue(): Promise<Revision | null> {
    const queue = await this.#readQueue();
    // Another request may have taken over the wait, so a closed one must not change the queue.
    if (this.#signal.aborted) return null;
    const own = queue.get(this.#key);
    if (own === undefined) return this.#enqueueAgain(queue);
    if (own.token !== this.#entry) this.#entry = "found";
    const predecessor = queue.predecessorOf(own);
    if (predecessor === undefined) return this.#takeLock(own);
    if (this.#remainingMs > 0 && isLockEntry(predecessor)) {
      // The token that `onQueued` reports lets a later request take the lock without a rewrite.
      if (this.#request.onQueued !== undefined && this.mayBeWithdrawn(own)) {
        await writeEntry(this.#caller, rewriteTxn(own, this.#lease.id));
      } else await this.#wait(own, predecessor, revision(queue.revision + 1));
      return null;
    }
    const error = lockUnavailable(queue, own);
    if (await this.#stopWaiting(own, predecessor)) throw error;
    return null;
  }

  /** Replaces a missing entry if the lock is free, or if another attempt may have removed it. */
  #enqueueAgain(queue: LockQueue): Promise<Revision | null> {
    const previous = this.#entry;
    this.#entry = "none";
    const conflictingKey = queue.others.get(this.#key);
    if (conflictingKey !== undefined) {
      throw blockedBy(conflictingKey, "has the name of this lease's lock entry");
    }
    const mayBeRetry = previous === "found" || this.#sharedKey !== null;
    if (mayBeRetry || queue.predecessorOf() === undefined) return this.#enqueue();
    throw this.#request.waitMs === 0 ? lockUnavailable(queue) : leaseEnded();
  }

  /** Returns the token of an entry that is first, or null if it has just left the queue. */
  async #takeLock(own: LockEntry): Promise<Revision | null> {
    const rewrite = rewriteTxn(own, this.#lease.id);
    // Waiting needs only the right to read. A write without its right is refused and audited.
    if (this.mayBeWithdrawn(own) || !this.mayWrite(rewrite)) {
      if (!(await writeEntry(this.#caller, rewrite)).succeeded) return null;
    }
    // The client takes over renewing a new lease here, so that gets its full TTL.
    if (this.#lease.isGranted) await this.#lease.renew({ isUrgent: true });
    return own.token;
  }

  /** Whether the request that created the entry may still delete it. */
  private mayBeWithdrawn(own: LockEntry): boolean {
    return this.#entry === "found" && own.version === 1;
  }

  /** The read of the queue has brought this node's accounts up to date. */
  private mayWrite(txn: Txn): boolean {
    const command = { op: "txn", idempotencyKey: null, ...txn } as const;
    return this.#caller.refusal({ kind: "txn", command }) === null;
  }

  /** Returns when one of the two entries has changed since `from`, or the wait has timed out. */
  async #wait(own: LockEntry, predecessor: LockEntry, from: Revision): Promise<void> {
    const { clock } = this.#caller.environment;
    const lease = this.#lease;
    if (!this.#hasWaited) this.#request.onQueued?.(own.token);
    this.#hasWaited = true;
    const changed = new AbortController();
    const watch = await this.#caller.run({
      kind: "watch",
      spans: [predecessor, own].map(({ key }) => ({ key, end: null })),
      from,
      wantsPrevious: false,
      sink: (message) => {
        if (message.kind !== "progress") changed.abort();
        return true;
      },
    });
    const wakeUp = AbortSignal.any([this.#signal, changed.signal]);
    const ended = sleep(clock, this.#remainingMs, wakeUp);
    const removeWaiter = addWaiter(this.#caller, this.#request.name);
    try {
      while (!wakeUp.aborted && this.#remainingMs > 0) {
        await sleep(clock, Math.min(this.#remainingMs, lease.renewalIntervalMs), wakeUp);
        if (wakeUp.aborted || this.#remainingMs === 0) break;
        // Do not delay a client that gets the lock while a renewal is in flight.
        if (lease.isGranted) await Promise.race([ended, lease.renew({ isUrgent: false })]);
      }
    } finally {
      removeWaiter();
      changed.abort();
      watch.cancel();
    }
  }

  get #remainingMs(): number {
    return Math.max(0, this.#endsAtMs - this.#caller.environment.clock.nowMs());
  }

  #readQueue(): Promise<LockQueue> {
    return currentLockQueue(this.#caller, this.#request.name);
  }

  // Leaving the queue

  /**
   * Deletes the entry after a timeout. Returns false if the queue has changed, because another
   * attempt may already have reported that the lease holds the lock.
   */
  async #stopWaiting(own: LockEntry, predecessor: LockEntry): Promise<boolean> {
    const { isGranted } = this.#lease;
    // No other request knows this lease, so its revocation suffices.
    if (isGranted && this.#request.idempotencyKey === null) return true;
    if (!isGranted && this.#entry === "found") return true;
    return this.#delete(deleteWaitingTxn(own, predecessor));
  }

  /** Follows rules 1 and 2 above. Returns whether it has removed the entry. */
  async #withdraw(): Promise<boolean> {
    if (this.hasIdempotencyKey) return false;
    if (this.#lease.isGranted) {
      await this.#lease.revoke();
      return true;
    }
    if (typeof this.#entry !== "number") return false;
    return this.#deleteUnlessHeld(this.#entry);
  }

  private get hasIdempotencyKey(): boolean {
    return this.#request.idempotencyKey !== null;
  }

  /** Deletes the entry that this request created, unless a retry may hold the lock with it. */
  async #deleteUnlessHeld(token: Revision): Promise<boolean> {
    if (await this.#delete(deleteUnchangedTxn(this.#key, token))) return true;
    // A proclamation raises the version too, so an entry that is still waiting must leave anyway.
    for (;;) {
      const queue = await this.#readQueue();
      const own = queue.get(this.#key);
      if (own?.token !== token) return own === undefined;
      const predecessor = queue.predecessorOf(own);
      if (predecessor === undefined) return false;
      if (await this.#delete(deleteWaitingTxn(own, predecessor))) return true;
    }
  }

  async #delete(txn: Txn): Promise<boolean> {
    const { succeeded } = await writeEntry(this.#caller, txn);
    if (succeeded) this.#entry = "none";
    return succeeded;
  }
}
