/** Leases for every front end: keys that are set with one end with it. */
import type { NodeHandle, ReadContext } from "../actors/node-handle";
import { invalidRequest, refused } from "../model/errors";
import type { LeaseDetail, LeaseRange, LeaseStatus, RenewalOptions } from "../model/lease";
import { LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN, LIST_ITEMS_MAX } from "../model/limits";
import { type LeaseId, NO_LEASE } from "../model/types";
import { decidedAs, type ResultOf } from "./decisions";
import { assertIdempotencyKey } from "./keys";

/** A lease that was granted or renewed just now. */
export interface GrantedLease {
  readonly id: LeaseId;
  /** From the sending of the request on: the answer may have come late. */
  readonly ttlMs: number;
}

/** Every method's **Errors**: `RequestError`, with a true outcome. */
export class LeaseService {
  constructor(private readonly node: NodeHandle) {}

  /**
   * A shorter time than 2 s is raised to that. `id`: a number that the client chose; `NO_LEASE` for
   * any. A retry with the same idempotency key gets the same lease, which may have ended since.
   */
  async grant(
    { id = NO_LEASE, ttlMs }: { readonly id?: LeaseId; readonly ttlMs: number },
    options: { readonly idempotencyKey: string | null; readonly timeoutMs: number },
  ): Promise<GrantedLease> {
    const { idempotencyKey, timeoutMs } = options;
    assertIdempotencyKey(idempotencyKey);
    const wholeMs = readTtl(ttlMs);
    const command = { op: "grant", idempotencyKey, lease: id, ttlMs: wholeMs } as const;
    const { lease } = decidedAs(["granted"], await this.node.changeLease(command, timeoutMs));
    return { id: lease, ttlMs: wholeMs };
  }

  /** Gives a lease its whole time again. **Errors**: `lease_not_found`. */
  async renew(id: LeaseId, options: RenewalOptions): Promise<GrantedLease> {
    const [renewed] = await this.renewAll([id], options);
    if (renewed === undefined) throw leaseNotFound(id);
    return renewed;
  }

  /** The same for many; answers those that there are. */
  async renewAll(
    ids: readonly LeaseId[],
    options: RenewalOptions,
  ): Promise<readonly GrantedLease[]> {
    const ttlsMs = await this.node.renewLeases(ids, options);
    return ids
      .map((id, place) => ({ id, ttlMs: ttlsMs[place] ?? 0 }))
      .filter(({ ttlMs }) => ttlMs > 0);
  }

  /** Ends a lease; `changes`: how many keys were deleted with it. **Errors**: `lease_not_found`. */
  async revoke(id: LeaseId, timeoutMs: number): Promise<ResultOf<"revoked">> {
    const command = { op: "revoke", idempotencyKey: null, leases: [id], isExpiry: false } as const;
    return decidedAs(["revoked"], await this.node.changeLease(command, timeoutMs));
  }

  /** **Errors**: `lease_not_found`. */
  async get(id: LeaseId, timeoutMs: number, detail: LeaseDetail = {}): Promise<LeaseStatus> {
    const options = { consistency: "linearizable", timeoutMs, ...detail } as const;
    const { lease } = await this.node.lease(id, options);
    if (lease === null) throw leaseNotFound(id);
    return lease;
  }

  /** In the order of their numbers; `more` says whether others follow. */
  list(
    range: LeaseRange,
    timeoutMs: number,
  ): Promise<ReadContext & { readonly leases: readonly LeaseStatus[]; readonly more: boolean }> {
    if (range.limit < 1 || range.limit > LIST_ITEMS_MAX) {
      throw invalidRequest(`a page has 1 to ${LIST_ITEMS_MAX} leases`);
    }
    return this.node.leases(range, { consistency: "linearizable", timeoutMs });
  }
}

function readTtl(ttlMs: number): number {
  if (ttlMs >= 0 && ttlMs <= LEASE_TTL_MS_MAX) return Math.max(LEASE_TTL_MS_MIN, Math.ceil(ttlMs));
  throw invalidRequest(`a lease lasts at most ${LEASE_TTL_MS_MAX / 1000} s`);
}

const leaseNotFound = (id: LeaseId) =>
  refused("lease_not_found", `there is no lease ${id}; it may have ended`);
