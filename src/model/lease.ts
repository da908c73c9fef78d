/** What a node tells of leases. */
import type { Owner } from "./account";
import type { Key, LeaseId } from "./types";

export interface LeaseStatus {
  readonly id: LeaseId;
  /** For checking rights. Responses do not include it. */
  readonly owner: Owner;
  readonly ttlMs: number;
  /** As far as this node knows: the time of a heartbeat may have to come off. */
  readonly expiresInMs: number;
  /** How many keys end with it, and the first of them. */
  readonly keyCount: number;
  readonly keys: readonly Key[];
}

export interface RenewalOptions {
  readonly timeoutMs: number;
  /** Others wait for the caller meanwhile: it is not to wait for renewals that share its entry. */
  readonly isUrgent?: boolean;
  /** Its rights were not checked. If accounts are needed, it renews nothing and tells no times. */
  readonly isAnonymous?: boolean;
}

/** Which leases to list, in the order of their numbers. */
export interface LeaseRange {
  /** Only those behind this one; `NO_LEASE` from the first. */
  readonly after: LeaseId;
  readonly limit: number;
}
