/**
 * The lease of one lock request. The request's entry, its key in the lock's queue, is attached to
 * this lease, so the lock is released when its holder dies.
 *
 * | the client sends | the lease is             | during the wait, it is renewed by |
 * |------------------|--------------------------|-----------------------------------|
 * | a TTL            | granted by this request  | this request                      |
 * | a lease ID       | the client's own         | the client                        |
 *
 * The client's own lease may have expired, so the request checks it once, and learns its TTL. It
 * also checks a lease granted under an idempotency key, which may be that of an earlier attempt.
 * `LockAttempt` calls `checkBeforeEntry` and then `checkAlongsideEntry`, and one of them does that:
 *
 * | the request                         | check                                              |
 * |-------------------------------------|----------------------------------------------------|
 * | by default                          | a renewal before the entry is written              |
 * | has an idempotency key              | a renewal alongside that write, to save a commit   |
 * | has `isRenewalOptional` (etcd API)  | the same, but a temporary failure is ignored       |
 * | continues an earlier request's wait | a read beforehand, so that it needs no write       |
 */
import { RequestError } from "../../../model/errors";
import { RETIRED_TTL_MS } from "../../../model/lease";
import type { LockRequest } from "../../../model/service-request";
import { type LeaseId, NO_LEASE } from "../../../model/types";
import type { Caller } from "../caller";
import { leaseNotFound } from "../rejections";
import { isFinalLockError } from "./errors";

export class LockLease {
  readonly #caller: Caller;
  readonly #request: LockRequest;
  #ttlMs: number | null;

  private constructor(
    caller: Caller,
    request: LockRequest,
    readonly id: LeaseId,
    ttlMs: number | null,
  ) {
    this.#caller = caller;
    this.#request = request;
    this.#ttlMs = ttlMs;
  }

  /** Uses the client's lease, or grants one. Retries with an idempotency key get the same lease. */
  static async of(caller: Caller, request: LockRequest): Promise<LockLease> {
    const { lease } = request;
    if ("id" in lease) {
      // An entry without a lease would never expire.
      if (lease.id === NO_LEASE) throw leaseNotFound(lease.id);
      return new LockLease(caller, request, lease.id, null);
    }
    const idempotencyKey = request.idempotencyKey ?? caller.uniqueId();
    const command = { op: "grant", idempotencyKey, lease: NO_LEASE, ttlMs: lease.ttlMs } as const;
    const { id, ttlMs } = await caller.run({ kind: "grant", command });
    return new LockLease(caller, request, id, ttlMs);
  }

  /** Whether the request has granted the lease, and so renews and revokes it. */
  get isGranted(): boolean {
    return "ttlMs" in this.#request.lease;
  }

  /** Null until a grant, a renewal or a read has shown that the lease exists. */
  get ttlMs(): number | null {
    return this.#ttlMs;
  }

  /**
   * How often a waiting request renews the lease. It never renews the client's lease, which must
   * expire when its owner dies: an open connection does not prove that the owner is alive.
   */
  get renewalIntervalMs(): number {
    return this.isGranted && this.#ttlMs !== null ? this.#ttlMs / 3 : Number.POSITIVE_INFINITY;
  }

  async checkBeforeEntry(): Promise<void> {
    if (this.isGranted) return;
    const continuesWait = this.#request.queuedToken !== undefined;
    if (continuesWait) await this.#read();
    else if (!this.mayOverlapRenewal) await this.renew({ isUrgent: true });
  }

  async checkAlongsideEntry(): Promise<void> {
    const isChecked = this.isGranted ? this.#request.idempotencyKey === null : this.#ttlMs !== null;
    if (isChecked) return;
    try {
      await this.renew({ isUrgent: true });
    } catch (error) {
      const isTemporary =
        error instanceof RequestError &&
        error.code !== "lease_not_found" &&
        !isFinalLockError(error);
      if (!isTemporary || !this.#request.isRenewalOptional) throw error;
    }
  }

  async renew({ isUrgent }: { readonly isUrgent: boolean }): Promise<void> {
    const command = { op: "renew", idempotencyKey: null, leases: [this.id] } as const;
    const [renewed] = await this.#caller.run({ kind: "renew", command, isUrgent });
    if (renewed === undefined) throw leaseNotFound(this.id);
    this.#ttlMs = renewed.ttlMs;
  }

  async revoke(): Promise<void> {
    const leases = [this.id];
    const command = { op: "revoke", idempotencyKey: null, leases, isExpiry: false } as const;
    await this.#caller.run({ kind: "revoke", command });
  }

  /**
   * Whether the renewal may run alongside the write of the entry. By default it may not: if it
   * failed, the request would delete an entry with which a retry may already hold the lock. With an
   * idempotency key, a failed request leaves its entry; with an optional renewal, it continues.
   */
  private get mayOverlapRenewal(): boolean {
    return this.#request.idempotencyKey !== null || this.#request.isRenewalOptional === true;
  }

  async #read(): Promise<void> {
    const read = { kind: "lease", consistency: "linearizable", keysMax: 0 } as const;
    const { release, ttlMs } = await this.#caller.run({ ...read, lease: this.id });
    release?.();
    if (ttlMs === RETIRED_TTL_MS) throw leaseNotFound(this.id);
    this.#ttlMs = ttlMs;
  }
}
