/**
 * Leases and their attached keys. Deadlines use the log clock, which advances only while the
 * cluster has a leader.
 *
 * Invariant: only log entries change a lease, so all nodes agree on its deadline. It expires only
 * in an entry whose time has reached that deadline, and that entry also deletes all its keys.
 *
 * 1. Grant. `api/service/handlers/leases.ts` proposes the command. `lease-commands.ts` applies it,
 *    and adds the lease to this table. Its deadline is the entry's time plus the TTL.
 * 2. Attach. A write that names the lease attaches its key (`kv-state.ts`). Deleting the key, or
 *    setting it without that lease, detaches it.
 * 3. Renew. `actors/writes/renewal-rights.ts` authorizes renewals, and `renewals.ts` batches them.
 *    The entry sets each deadline to its time plus the TTL, even if the deadline has passed.
 * 4. Expire. `actors/retention/expiry.ts` polls `takeDue`, and the leader proposes a revocation of
 *    the overdue leases. Applying it skips a lease that an earlier entry has renewed meanwhile.
 *    After an outage, `lease-grace.ts` delays that proposal.
 * 5. Revoke. After an expiry or a client's request, `lease-commands.ts` deletes the keys at one
 *    revision, and then the lease.
 *
 * A restore or a recovery *retires* the leases of locks: it sets their TTL to 0 in the snapshot
 * that it writes. `renewals.ts` leaves them out of its entries, so they expire at their deadline.
 * If a node that lacks that snapshot proposes one anyway, the entry only ends the lease early.
 *
 * A failover changes no deadline. The new leader has this table, and continues the log clock
 * (`actors/raft/cluster-time.ts`).
 */

import type { Sliced } from "../../base/sliced";
import type { ByteReader } from "../../codec/byte-reader";
import type { ByteWriter } from "../../codec/byte-writer";
import type { Owner } from "../../model/account";
import type { LeaseRange } from "../../model/lease";
import { type LeaseId, leaseId } from "../../model/types";
import { readOwner, writeOwner } from "./item-bytes";
import type { KeyId } from "./key-index";
import { SortedLeaseIds } from "./sorted-lease-ids";

/** Immutable, because a snapshot in progress may reference it. */
export interface Lease {
  readonly id: LeaseId;
  readonly ttlMs: number;
  readonly deadlineMs: number;
  readonly owner: Owner;
}

/** Encodes a lease for a snapshot: ID, TTL, deadline and owner. */
export function writeLease(writer: ByteWriter, lease: Lease, level: number): void {
  writer.longVarint(lease.id).varint(lease.ttlMs).f64(lease.deadlineMs);
  writeOwner(writer, lease.owner, level);
}
export const readLease = (reader: ByteReader, level: number): Lease => ({
  id: leaseId(reader.longVarint()),
  ttlMs: reader.varint(),
  deadlineMs: reader.f64(),
  owner: readOwner(reader, level),
});

/** The resolution of expiry checks. */
const TICK_MS = 250;
/** An expired lease is reported again after this time if the leader has not revoked it. */
const RETRY_MS = 1000;
/** Up to this many checks of revoked leases are never cleaned up. */
const STALE_CHECKS_MIN = 1024;

export class LeaseTable {
  readonly #leases = new Map<LeaseId, Lease>();
  readonly #sortedIds = new SortedLeaseIds();
  readonly #keys = new Map<LeaseId, Set<KeyId>>();
  /** See `recordDetached`. */
  readonly #recordings = new Set<{ readonly id: LeaseId; readonly keys: KeyId[] }>();
  /**
   * Lease IDs by the tick of their next expiry check. A renewal does not reschedule the check. This
   * is not replicated state.
   */
  readonly #byTick = new Map<number, LeaseId[]>();
  #scheduledCount = 0;
  /** How often all checks were scheduled again. */
  #rebuilds = 0;

  /** The number of scheduled expiry checks, including those of leases that are gone. */
  get scheduledCount(): number {
    return this.#scheduledCount;
  }

  get size(): number {
    return this.#leases.size;
  }

  get(id: LeaseId): Lease | undefined {
    return this.#leases.get(id);
  }

  /** Returns all leases in the order in which they were granted. */
  all(): readonly Lease[] {
    return [...this.#leases.values()];
  }

  /** Returns a page of lease IDs in ascending order. */
  list({ after, limit }: LeaseRange): { readonly ids: readonly LeaseId[]; readonly more: boolean } {
    const ids = this.#sortedIds.above(after, limit + 1);
    return { ids: ids.slice(0, limit), more: ids.length > limit };
  }

  /** Returns the keys attached to a lease. */
  keysOf(id: LeaseId): ReadonlySet<KeyId> {
    return this.#keys.get(id) ?? NO_KEYS;
  }

  /** Adds a lease, or replaces the one with the same ID. */
  set(lease: Lease): void {
    if (!this.#leases.has(lease.id)) {
      this.#schedule(lease.id, lease.deadlineMs);
      this.#sortedIds.add(lease.id);
    }
    this.#leases.set(lease.id, lease);
  }

  /** Its keys must have been detached. */
  delete(id: LeaseId): void {
    if (!this.#leases.delete(id)) return;
    this.#sortedIds.delete(id);
    // The check of a revoked lease stays scheduled, possibly for years, and no quota counts it.
    if (this.#scheduledCount <= STALE_CHECKS_MIN + 4 * this.size) return;
    this.#rebuilds++;
    this.#byTick.clear();
    this.#scheduledCount = 0;
    for (const lease of this.#leases.values()) this.#schedule(lease.id, lease.deadlineMs);
  }

  attach(id: LeaseId, key: KeyId): void {
    const keys = this.#keys.get(id);
    if (keys === undefined) this.#keys.set(id, new Set([key]));
    else keys.add(key);
  }

  detach(id: LeaseId, key: KeyId): void {
    const keys = this.#keys.get(id);
    keys?.delete(key);
    if (keys?.size === 0) this.#keys.delete(id);
    if (this.#recordings.size === 0) return;
    for (const recording of this.#recordings) if (recording.id === id) recording.keys.push(key);
  }

  /** Appends each key that is detached from the lease to `keys`. Returns a function that stops. */
  recordDetached(id: LeaseId, keys: KeyId[]): () => void {
    const recording = { id, keys };
    this.#recordings.add(recording);
    return () => void this.#recordings.delete(recording);
  }

  /** Whether every attached key refers to an existing lease. */
  get isConsistent(): boolean {
    return [...this.#keys.keys()].every((id) => this.#leases.has(id));
  }

  /**
   * Returns the overdue leases. Each is reported again while it exists: after `RETRY_MS` if the
   * caller is revoking it, and otherwise on the next tick, because the caller may be the leader by
   * then. The work must run to its end, or some leases are never checked again.
   */
  *takeDue(
    nowMs: number,
    { isEnding }: { readonly isEnding: boolean },
  ): Sliced<readonly LeaseId[]> {
    const rebuilds = this.#rebuilds;
    const due: LeaseId[] = [];
    for (const [tick, ids] of this.#byTick) {
      if (tick * TICK_MS > nowMs) continue;
      this.#byTick.delete(tick);
      this.#scheduledCount -= ids.length;
      for (const id of ids) {
        yield 1;
        // A rebuild between two slices has already scheduled the remaining leases.
        if (this.#rebuilds !== rebuilds) return due;
        const lease = this.#leases.get(id);
        if (lease === undefined) continue;
        const isDue = lease.deadlineMs <= nowMs;
        if (isDue) due.push(id);
        this.#schedule(id, isDue ? nowMs + (isEnding ? RETRY_MS : TICK_MS) : lease.deadlineMs);
      }
    }
    return due;
  }

  #schedule(id: LeaseId, atMs: number): void {
    const tick = Math.ceil(atMs / TICK_MS);
    const ids = this.#byTick.get(tick);
    this.#scheduledCount++;
    if (ids === undefined) this.#byTick.set(tick, [id]);
    else ids.push(id);
  }
}

const NO_KEYS: ReadonlySet<KeyId> = new Set();
