/** One request for a lock: its lease, its place in the queue, and its wait for those before it. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeHandle } from "../actors/node-handle";
import { assert } from "../base/assert";
import { invalidRequest, RequestError, type RequestErrorCode, refused } from "../model/errors";
import { textOfKey } from "../model/key";
import type { Operation, Txn } from "../model/txn";
import {
  type Key,
  type LeaseId,
  NO_LEASE,
  type Revision,
  revision,
  type Value,
} from "../model/types";
import { decidedAs } from "./decisions";
import { assertIdempotencyKey } from "./keys";
import { type GrantedLease, LeaseService } from "./leases";
import { isLockEntry, type LockPlace, type LockQueue, placesOf, queueOf } from "./lock-queue";
import { assertKeySize } from "./sizes";

export interface HeldLock {
  readonly key: Key;
  readonly token: Revision;
  readonly lease: GrantedLease;
}

export interface LockWish {
  readonly name: Key;
  /** A new lease, or one that exists: if it holds the lock already, it still does. */
  readonly lease: { readonly ttlMs: number } | { readonly id: LeaseId };
  readonly value: Value;
  /** 0 to try once. */
  readonly waitMs: number;
}

export interface LockOptions {
  /** A retry gets the same lease, and so the same place or lock. */
  readonly idempotencyKey: string | null;
  /** Of each step, so that it begins anew once the wait is over. */
  readonly timeoutMs: number;
  /** Tells that the client has gone: then its place is given up. */
  readonly signal: AbortSignal;
}

/** The time in which a request waits. */
export interface WaitClock {
  nowMs(): number;
  /** Ends early when `signal` is aborted. */
  sleep(ms: number, signal: AbortSignal): Promise<void>;
}

/** Answers that no retry changes. */
const OVER: readonly RequestErrorCode[] = ["lock_held", "forbidden"];

/** Timers take no more: a longer time, as of a wait without an end, would be over at once. */
const SLEEP_MS_MAX = 2 ** 31 - 1;

export const realTime: WaitClock = {
  nowMs: () => performance.now(),
  sleep: (ms, signal) => sleep(Math.min(ms, SLEEP_MS_MAX), undefined, { signal }).catch(() => {}),
};

export class LockAttempt {
  readonly #node: NodeHandle;
  readonly #leases: LeaseService;
  readonly #wish: LockWish;
  readonly #options: LockOptions;
  readonly #clock: WaitClock;
  readonly #startMs: number;
  /**
   * Whether its key is in the queue, so that the lease may get the lock: the token with which this
   * request has made it, or "found" where another one with the same lease has.
   */
  #place: "none" | "found" | Revision = "none";

  constructor(node: NodeHandle, wish: LockWish, options: LockOptions & { clock: WaitClock }) {
    this.#node = node;
    this.#leases = new LeaseService(node);
    this.#wish = wish;
    this.#options = options;
    this.#clock = options.clock;
    this.#startMs = options.clock.nowMs();
  }

  /** **Errors**: `lock_held`, `lease_not_found`, and those of a write. */
  async run(): Promise<HeldLock> {
    const { name, lease: wanted } = this.#wish;
    const { idempotencyKey, timeoutMs } = this.#options;
    assertIdempotencyKey(idempotencyKey);
    const isNew = "ttlMs" in wanted;
    const lease = isNew
      ? await this.#leases.grant(wanted, { idempotencyKey: idempotencyKey ?? once(), timeoutMs })
      : await this.#leases.renew(wanted.id, { timeoutMs, isUrgent: true });
    const key = `${name}/${lease.id.toString(16)}` as Key;
    assertKeySize(key.length);
    try {
      return { key, lease, token: await this.#compete(key, lease) };
    } catch (error) {
      const isOver = error instanceof RequestError && OVER.includes(error.code);
      // Otherwise a retry finds its place again.
      const givesUp = isOver || idempotencyKey === null;
      const hasLeft = givesUp && (await this.#giveUp(key, isNew ? lease : null));
      throw hasLeft || this.#place === "none" ? error : withPlaceKept(error);
    }
  }

  get #leftMs(): number {
    return Math.max(0, this.#startMs + this.#wish.waitMs - this.#clock.nowMs());
  }

  async #compete(key: Key, lease: GrantedLease): Promise<Revision> {
    const { name, waitMs } = this.#wish;
    const { idempotencyKey, signal, timeoutMs } = this.#options;
    // A retry is then told that the first try has made the key. With a new lease the grant says so.
    const sharedKey = waitMs > 0 && "id" in this.#wish.lease ? idempotencyKey : null;
    const entered = await this.#enter(key, lease, sharedKey);
    // Another try may have given the place up since, so only the queue tells.
    let token = sharedKey === null ? entered : null;
    while (token === null && !signal.aborted) {
      const queue = await queueOf(this.#node, name, timeoutMs);
      const own = queue.places.find((one) => one.key === key);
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
        if ("ttlMs" in this.#wish.lease) {
          await this.#leases.renew(lease.id, { timeoutMs, isUrgent: true });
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
    const { name, value, waitMs } = this.#wish;
    const put: Operation = { op: "put", key, value, lease, wantsPrevious: false };
    // Keys without a lease are data, and never hold a lock. A shared transaction must be identical
    // in all releases, or a retry during an upgrade fails with `idempotency_mismatch`. Its stricter
    // comparison is harmless: both branches put the key, and the caller then reads the queue.
    const isEmpty =
      sharedKey === null
        ? ({ target: "lease", operand: NO_LEASE } as const)
        : ({ target: "create", operand: 0 } as const);
    const ifEmpty: Txn = {
      compares: [{ ...placesOf(name), ...isEmpty, relation: "equal" }],
      success: [put],
      failure: waitMs > 0 ? [put] : [],
    };
    const ifAbsent: Txn = {
      compares: [{ key, end: null, target: "version", relation: "equal", operand: 0 }],
      success: [{ op: "txn", ...ifEmpty }],
      failure: [],
    };
    const options = { idempotencyKey: sharedKey ?? once(), timeoutMs: this.#options.timeoutMs };
    const { result } = await this.#node.transact(ifAbsent, options);
    const { path, revision: token } = decidedAs(["txn"], result);
    if (path === "11" || (path === "10" && waitMs > 0)) this.#place = token;
    else if (path === "0" && this.#place === "none") this.#place = "found";
    return path === "11" ? token : null;
  }

  /**
   * Leaves the queue with a lease that goes on. Returns false where the queue has changed, because
   * another try may have been told by now that the lease has the lock.
   */
  async #stopWaiting({ before, own }: Record<"before" | "own", LockPlace>): Promise<boolean> {
    if ("ttlMs" in this.#wish.lease || this.#place === "found") return true;
    const isAsMade = { end: null, target: "create", relation: "equal" } as const;
    const txn: Txn = {
      compares: [before, own].map(({ key, token }) => ({ ...isAsMade, key, operand: token })),
      success: [{ op: "delete", key: own.key, end: null, wantsPrevious: false }],
      failure: [],
    };
    const options = { idempotencyKey: once(), timeoutMs: this.#options.timeoutMs };
    const { result } = await this.#node.transact(txn, options);
    if (decidedAs(["txn"], result).path !== "1") return false;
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
    const { signal, timeoutMs } = this.#options;
    const changed = new AbortController();
    const request = { spans: keys.map((key) => ({ key, end: null })), from, wantsPrevious: false };
    const watch = await this.#node.watch(request, timeoutMs, (message) => {
      if (message.kind !== "progress") changed.abort();
      return true;
    });
    const end = AbortSignal.any([signal, changed.signal]);
    const ended = this.#clock.sleep(this.#leftMs, end);
    try {
      while (!end.aborted && this.#leftMs > 0) {
        const restMs = Math.min(this.#leftMs, lease.ttlMs / 3);
        await this.#clock.sleep(restMs, end);
        if (end.aborted || this.#leftMs === 0) break;
        if ("id" in this.#wish.lease) continue;
        // A client that gets the lock during a renewal does not wait for its end.
        await Promise.race([ended, this.#leases.renew(lease.id, { timeoutMs })]);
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
  #giveUp(key: Key, lease: GrantedLease | null): Promise<boolean> {
    const { timeoutMs } = this.#options;
    const command = { op: "delete", key, condition: null, idempotencyKey: once() } as const;
    const done = async () => {
      if (lease !== null) await this.#leases.revoke(lease.id, timeoutMs);
      else if (typeof this.#place === "number") await this.#node.propose(command, timeoutMs);
      return lease !== null || this.#place !== "found";
    };
    return done().catch(() => false);
  }
}

/** Lets a step be sent again when a leader is lost, and happen once. */
const once = (): string => crypto.randomUUID();

/** The same error of a request whose key is still there, and may get the lock without a caller. */
function withPlaceKept(error: unknown): unknown {
  if (!(error instanceof RequestError) || error.code === "lease_not_found") return error;
  return new RequestError(error.code, { ...error.facts, outcome: "unknown" });
}

/**
 * The key that keeps `own` from holding the lock: the entry just before it, or else an older leased
 * key that is not an entry. That may be the lock of an etcd client with a recipe of its own.
 */
function predecessorIn({ others, places }: LockQueue, own?: LockPlace): LockPlace | undefined {
  const entry = own === undefined ? places.at(-1) : places[places.indexOf(own) - 1];
  const newest = own?.token ?? Number.POSITIVE_INFINITY;
  return entry ?? others.find(({ lease, token }) => lease !== undefined && token < newest);
}

/** The error for a lock that is not free. */
function heldIn(queue: LockQueue, own?: LockPlace): RequestError {
  const [first] = queue.places;
  if (first !== undefined && first !== own) return heldBy(first);
  const leased = predecessorIn(queue, own);
  assert(leased !== undefined, "a lock that is not free has a key before its own");
  return blockedBy(leased, "has a lease, so it may be another client's lock");
}

/** Data may stay forever, so a request does not wait for it. */
function blockedBy({ key, token }: LockPlace, reason: string): RequestError {
  const shown = textOfKey(key) ?? `created at revision ${token}`;
  const detail = `the key ${shown} is not a lock entry but ${reason}; use another lock name`;
  return refused("lock_held", detail, { holder: key, token });
}

function heldBy({ key, token }: LockPlace): RequestError {
  const detail = `another one holds it, with the token ${token}`;
  return refused("lock_held", detail, { retryable: true, holder: key, token });
}
