/** An independent model of leases. */

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import type { GrantCommand, RenewCommand, RevokeCommand } from "../../../src/model/command";
import { type LeaseId, type LogEntry, leaseId } from "../../../src/model/types";

/** 2^52 plus the low 52 bits of the first eight bytes of the SHA-256. */
function hashedId(fields: readonly unknown[]): number {
  const hex = bytesToHex(sha256(utf8ToBytes(JSON.stringify(fields))));
  return Number.parseInt(`1${hex.slice(3, 16)}`, 16);
}

export class LeaseModel {
  /** The TTL and expiry time of each lease. */
  readonly #leases = new Map<LeaseId, { readonly ttlMs: number; readonly endsAtMs: number }>();

  readonly #owners = new Map<LeaseId, string | null>();

  /** The name of the account that granted it, if that is recorded. */
  ownerOf(id: LeaseId): string | null {
    return this.has(id) ? (this.#owners.get(id) ?? null) : null;
  }

  /** The leases of an account that expire after `afterMs`. */
  ownedBy(name: string, afterMs: number): readonly LeaseId[] {
    return [...this.#leases]
      .filter(([id, { endsAtMs }]) => endsAtMs > afterMs && this.ownerOf(id) === name)
      .map(([id]) => id);
  }

  get size(): number {
    return this.#leases.size;
  }
  /** The deadline of each lease, in cluster time. */
  get deadlinesMs(): ReadonlyMap<LeaseId, number> {
    return new Map([...this.#leases].map(([id, { endsAtMs }]) => [id, endsAtMs]));
  }

  has(id: LeaseId): boolean {
    return this.#leases.has(id);
  }

  /** Returns the lease's ID, or null if the client chose one that is in use. */
  grant(
    { idempotencyKey, lease: wanted, ttlMs }: GrantCommand,
    { index, term, timeMs }: LogEntry,
    { isHashed = false, offset = 0, owner = null as string | null } = {},
  ): LeaseId | null {
    if (this.has(wanted)) return null;
    let free = index + offset;
    while (this.has(leaseId(free))) free++;
    const fields = [index, term, timeMs, offset, idempotencyKey, 0];
    const id = wanted || leaseId(isHashed ? hashedId(fields) : free);
    this.#leases.set(id, { ttlMs, endsAtMs: timeMs + ttlMs });
    this.#owners.set(id, owner);
    return id;
  }

  renew({ leases }: RenewCommand, { timeMs }: LogEntry): readonly number[] {
    return leases.map((id) => {
      const ttlMs = this.#leases.get(id)?.ttlMs ?? 0;
      if (ttlMs > 0) this.#leases.set(id, { ttlMs, endsAtMs: timeMs + ttlMs });
      return ttlMs;
    });
  }

  /** Returns the revoked leases. An expiry skips leases that have since been renewed. */
  revoke({ isExpiry, leases }: RevokeCommand, { timeMs }: LogEntry): readonly LeaseId[] {
    return leases.filter((id) => {
      const lease = this.#leases.get(id);
      const ends = lease !== undefined && (!isExpiry || lease.endsAtMs <= timeMs);
      return ends && this.#leases.delete(id);
    });
  }
}
