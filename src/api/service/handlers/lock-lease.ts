/**
 * The lease of one lock request. Either the client passes a lease and renews it itself, or the
 * request grants one, and renews it until the client has its ID.
 */
import { RequestError } from "../../../model/errors";
import type { LockRequest } from "../../../model/service-request";
import { type LeaseId, NO_LEASE } from "../../../model/types";
import type { Caller } from "../caller";
import { leaseNotFound } from "./leases";
import { isFinalLockError } from "./lock-errors";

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

  /** Grants a lease unless the client has passed one. Retries with one key get the same lease. */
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

  /** Checks the client's lease before the entry is written, unless both can share a commit. */
  async checkBeforeEntry(): Promise<void> {
    if (this.isGranted) return;
    if (this.#request.queuedToken !== undefined) await this.#read();
    else if (!this.mayOverlapRenewal) await this.renew({ isUrgent: true });
  }

  /** Renews a lease that is still unchecked. An optional renewal may fail temporarily. */
  async checkAlongsideEntry(): Promise<void> {
    if (this.#ttlMs !== null) return;
    try {
      await this.renew({ isUrgent: true });
    } catch (error) {
      if (!this.#request.isRenewalOptional || !(error instanceof RequestError)) throw error;
      if (error.code === "lease_not_found" || isFinalLockError(error)) throw error;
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
   * A failed renewal must not withdraw an entry that a retry may already have won with. So it
   * shares the entry's commit only if the request has an idempotency key, or can do without it.
   */
  private get mayOverlapRenewal(): boolean {
    return this.#request.idempotencyKey !== null || this.#request.isRenewalOptional === true;
  }

  /** A continued wait only reads its lease, so that it needs no write. */
  async #read(): Promise<void> {
    const read = { kind: "lease", consistency: "linearizable", keysMax: 0 } as const;
    const { release, ttlMs } = await this.#caller.run({ ...read, lease: this.id });
    release?.();
    this.#ttlMs = ttlMs;
  }
}
