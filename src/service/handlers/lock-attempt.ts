/** One request for a lock: its lease, its entry in the queue, and its wait for earlier entries. */
import { assert } from "../../base/assert";
import { invalidRequest, RequestError, type RequestErrorCode, refused } from "../../model/errors";
import { textOfKey } from "../../model/key";
import type { GrantedLease, HeldLock, LockEntry, LockRequest } from "../../model/service-request";
import { deleteTxn } from "../../model/single-key";
import type { Operation, Txn } from "../../model/txn";
import { type Key, type LeaseId, NO_LEASE, type Revision, revision } from "../../model/types";
import type { Caller } from "../caller";
import { sleep } from "../sleep";
import { assertKeySize } from "../validation";
import { leaseNotFound } from "./leases";
import { isLockEntry, type LockQueue, queueOf, spanOfLock, writeEntry } from "./lock-queue";

/** Errors that no retry changes. */
const FINAL: readonly RequestErrorCode[] = ["lock_held", "forbidden"];

export class LockAttempt {
  readonly #caller: Caller;
  readonly #request: LockRequest;
  /** Aborts when the client disconnects. */
  readonly #signal: AbortSignal;
  readonly #startMs: number;
  /**
   * Whether its key is in the queue, so that the lease may get the lock: the token with which this
   * request has made it, or "found" where another one with the same lease has.
   */
  #place: "none" | "found" | Revision = "none";

  constructor(caller: Caller, request: LockRequest) {
    this.#caller = caller;
    this.#request = request;
    this.#signal = (caller.options.connection ?? new AbortController()).signal;
    this.#startMs = caller.environment.clock.nowMs();
  }

  /** Throws `lock_held`, `lease_not_found`, or the errors of a write. */
  async run(): Promise<HeldLock> {
    const { idempotencyKey, lease: wanted, name } = this.#request;
    const isNew = "ttlMs" in wanted;
    const lease = isNew
      ? await this.#grant(wanted.ttlMs)
      : await this.#renew(wanted.id, { isUrgent: true });
    const key = `${name}/${lease.id.toString(16)}` as Key;
    assertKeySize(key.length);
    try {
      return { key, lease, token: await this.#compete(key, lease) };
    } catch (error) {
      const isFinal = error instanceof RequestError && FINAL.includes(error.code);
      // Otherwise a retry finds its place again.
      const givesUp = isFinal || idempotencyKey === null;
      const hasLeft = givesUp && (await this.#giveUp(key, isNew ? lease : null));
      throw hasLeft || this.#place === "none" ? error : withPlaceKept(error);
    }
  }

  get #leftMs(): number {
    return Math.max(
      0,
      this.#startMs + this.#request.waitMs - this.#caller.environment.clock.nowMs(),
    );
  }

  async #compete(key: Key, lease: GrantedLease): Promise<Revision> {
    const { idempotencyKey, name, waitMs } = this.#request;
    const signal = this.#signal;
    // A retry is then told that the first try has made the key. With a new lease the grant says so.
    const sharedKey = waitMs > 0 && "id" in this.#request.lease ? idempotencyKey : null;
    const entered = await this.#enter(key, lease, sharedKey);
    // Another try may have given the place up since, so only the queue tells.
    let token = sharedKey === null ? entered : null;
    while (token === null && !signal.aborted) {
      const queue = await queueOf(this.#caller, name);
      const own = queue.entries.find((one) => one.key === key);
      if (own?.token !== this.#place) this.#place = own === undefined ? "none" : "found";
      const data = queue.others.find((one) => one.key === key);
      if (data !== undefined) throw blockedBy(data, "has the name of this lease's lock entry");
      const before = predecessorIn(queue, own);
      if (own === undefined && (before === undefined || sharedKey !== null)) {
        token = await this.#enter(key, lease, null);
      } else if (own === undefined && waitMs > 0) {
        throw refused("lease_not_found", "its place in the queue has ended with its lease");
      } else if (own === undefined) {
        throw heldIn(queue);
      } else if (before === undefined) {
        // From here on its client renews the new lease, and has its whole time for it. One that
        // existed is renewed by its client all along, which need not wait here.
        if ("ttlMs" in this.#request.lease) {
          await this.#renew(lease.id, { isUrgent: true });
        }
        token = own.token;
      } else if (this.#leftMs === 0 || !isLockEntry(before)) {
        if (await this.#stopWaiting({ before, own })) throw heldIn(queue, own);
      } else {
        await this.#untilChanged([before.key, key], { from: revision(queue.revision + 1), lease });
      }
    }
    if (token !== null && !signal.aborted) return token;
    throw invalidRequest("the connection broke before the lock was there");
  }

  /**
   * Takes a place in the queue, unless it is there. Returns the token if the queue was empty.
   * `sharedKey` is the client's idempotency key, if its retries share this transaction.
   */
  async #enter(
    key: Key,
    { id: lease }: GrantedLease,
    sharedKey: string | null,
  ): Promise<Revision | null> {
    const { name, value, waitMs } = this.#request;
    const put: Operation = { op: "put", key, value, lease, wantsPrevious: false };
    // Keys without a lease are data, and never hold a lock. A shared transaction must be identical
    // in all releases, or a retry during an upgrade fails with `idempotency_mismatch`. Its stricter
    // comparison is harmless: both branches put the key, and the caller then reads the queue.
    const isEmpty =
      sharedKey === null
        ? ({ target: "lease", operand: NO_LEASE } as const)
        : ({ target: "create", operand: 0 } as const);
    const ifEmpty: Txn = {
      compares: [{ ...spanOfLock(name), ...isEmpty, relation: "equal" }],
      success: [put],
      failure: waitMs > 0 ? [put] : [],
    };
    const ifAbsent: Txn = {
      compares: [{ key, end: null, target: "version", relation: "equal", operand: 0 }],
      success: [{ op: "txn", ...ifEmpty }],
      failure: [],
    };
    const result = await writeEntry(this.#caller, ifAbsent, sharedKey);
    const { revision: token, succeeded: wasAbsent } = result;
    const wasEmpty = wasAbsent && result.nested[0]?.succeeded === true;
    if (wasEmpty || (wasAbsent && waitMs > 0)) this.#place = token;
    else if (!wasAbsent && this.#place === "none") this.#place = "found";
    return wasEmpty ? token : null;
  }

  /**
   * Leaves the queue with a lease that goes on. Returns false where the queue has changed, because
   * another try may have been told by now that the lease has the lock.
   */
  async #stopWaiting({ before, own }: Record<"before" | "own", LockEntry>): Promise<boolean> {
    if ("ttlMs" in this.#request.lease || this.#place === "found") return true;
    const isAsMade = { end: null, target: "create", relation: "equal" } as const;
    const txn: Txn = {
      compares: [before, own].map(({ key, token }) => ({ ...isAsMade, key, operand: token })),
      success: [{ op: "delete", key: own.key, end: null, wantsPrevious: false }],
      failure: [],
    };
    if (!(await writeEntry(this.#caller, txn)).succeeded) return false;
    this.#place = "none";
    return true;
  }

  /**
   * Waits until one of `keys` has changed since `from`, or the wait is over. Renews only a lease
   * that this request granted, which its client does not know yet. Any other must expire when its
   * owner dies, and an open connection does not prove that the owner is alive.
   */
  async #untilChanged(
    keys: readonly Key[],
    { from, lease }: { readonly from: Revision; readonly lease: GrantedLease },
  ): Promise<void> {
    const { clock } = this.#caller.environment;
    const changed = new AbortController();
    const watch = await this.#caller.run({
      kind: "watch",
      spans: keys.map((key) => ({ key, end: null })),
      from,
      wantsPrevious: false,
      sink: (message) => {
        if (message.kind !== "progress") changed.abort();
        return true;
      },
    });
    const end = AbortSignal.any([this.#signal, changed.signal]);
    const ended = sleep(clock, this.#leftMs, end);
    try {
      while (!end.aborted && this.#leftMs > 0) {
        const restMs = Math.min(this.#leftMs, lease.ttlMs / 3);
        await sleep(clock, restMs, end);
        if (end.aborted || this.#leftMs === 0) break;
        if ("id" in this.#request.lease) continue;
        // A client that gets the lock during a renewal does not wait for its end.
        await Promise.race([ended, this.#renew(lease.id, { isUrgent: false })]);
      }
    } finally {
      changed.abort();
      watch.cancel();
    }
  }

  /**
   * The key ends with a `lease` of its own. Returns whether the key is gone. One that another
   * request made with the client's lease stays, because that request may still be waiting.
   */
  async #giveUp(key: Key, lease: GrantedLease | null): Promise<boolean> {
    try {
      if (lease !== null) await this.#revoke(lease.id);
      else if (typeof this.#place === "number") await writeEntry(this.#caller, deleteTxn(key));
      return lease !== null || this.#place !== "found";
    } catch {
      return false;
    }
  }

  async #grant(ttlMs: number): Promise<GrantedLease> {
    const idempotencyKey = this.#request.idempotencyKey ?? this.#caller.uniqueId();
    const command = { op: "grant", idempotencyKey, lease: NO_LEASE, ttlMs } as const;
    const granted = await this.#caller.run({ kind: "grant", command });
    return { id: granted.id, ttlMs: granted.ttlMs };
  }

  async #renew(id: LeaseId, { isUrgent }: { readonly isUrgent: boolean }): Promise<GrantedLease> {
    const command = { op: "renew", idempotencyKey: null, leases: [id] } as const;
    const [renewed] = await this.#caller.run({ kind: "renew", command, isUrgent });
    if (renewed === undefined) throw leaseNotFound(id);
    return renewed;
  }

  async #revoke(id: LeaseId): Promise<void> {
    const command = { op: "revoke", idempotencyKey: null, leases: [id], isExpiry: false } as const;
    await this.#caller.run({ kind: "revoke", command });
  }
}

/** The same error of a request whose key is still there, and may get the lock without a caller. */
function withPlaceKept(error: unknown): unknown {
  if (!(error instanceof RequestError) || error.code === "lease_not_found") return error;
  return new RequestError(error.code, { ...error.facts, outcome: "unknown" });
}

/**
 * The key that keeps `own` from holding the lock: the entry just before it, or else an older leased
 * key that is not an entry. That may be the lock of an etcd client with a recipe of its own.
 */
function predecessorIn({ entries, others }: LockQueue, own?: LockEntry): LockEntry | undefined {
  const entry = own === undefined ? entries.at(-1) : entries[entries.indexOf(own) - 1];
  const newest = own?.token ?? Number.POSITIVE_INFINITY;
  return entry ?? others.find(({ lease, token }) => lease !== undefined && token < newest);
}

/** The error for a lock that is not free. */
function heldIn(queue: LockQueue, own?: LockEntry): RequestError {
  const [first] = queue.entries;
  if (first !== undefined && first !== own) return heldBy(first);
  const leased = predecessorIn(queue, own);
  assert(leased !== undefined, "a lock that is not free has a key before its own");
  return blockedBy(leased, "has a lease, so it may be another client's lock");
}

/** Data may stay forever, so a request does not wait for it. */
function blockedBy({ key, token }: LockEntry, reason: string): RequestError {
  const shown = textOfKey(key) ?? `created at revision ${token}`;
  const detail = `the key ${shown} is not a lock entry but ${reason}; use another lock name`;
  return refused("lock_held", detail, { holder: key, token });
}

function heldBy({ key, token }: LockEntry): RequestError {
  const detail = `another one holds it, with the token ${token}`;
  return refused("lock_held", detail, { retryable: true, holder: key, token });
}
