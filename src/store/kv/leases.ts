/**
 * Leases: keys that live as long as somebody renews them. A deadline is a time in the log, which
 * passes only while there is a leader.
 */

import type { ByteReader } from "../../codec/byte-reader";
import type { ByteWriter } from "../../codec/byte-writer";
import type { Owner } from "../../model/account";
import type { LeaseRange } from "../../model/lease";
import { type LeaseId, leaseId } from "../../model/types";
import { readOwner, writeOwner } from "./item-bytes";
import type { KeyId } from "./key-index";

/** Never changed in place: a snapshot may still be written of it. */
export interface Lease {
  readonly id: LeaseId;
  readonly ttlMs: number;
  readonly deadlineMs: number;
  readonly owner: Owner;
}

/** In a snapshot: ID · TTL · deadline · owner. */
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

/** Deadlines are told to within this. Units: ms. */
const TICK_MS = 250;
/** A lease that the leader should have ended is told again after this. Units: ms. */
const RETRY_MS = 1000;

export class LeaseTable {
  readonly #leases = new Map<LeaseId, Lease>();
  readonly #keys = new Map<LeaseId, Set<KeyId>>();
  /**
   * Leases by the tick in which they are looked at, none later than its deadline asks for. Renewals
   * leave a lease where it is. No part of the state: each node asks at times of its own.
   */
  readonly #byTick = new Map<number, LeaseId[]>();

  get size(): number {
    return this.#leases.size;
  }

  get(id: LeaseId): Lease | undefined {
    return this.#leases.get(id);
  }

  /** In the order in which they were granted. */
  all(): readonly Lease[] {
    return [...this.#leases.values()];
  }

  /** Some of the leases, in the order of their numbers. */
  list({ after, limit }: LeaseRange): { readonly ids: readonly LeaseId[]; readonly more: boolean } {
    const ids: LeaseId[] = [];
    for (const id of this.#leases.keys()) {
      if (id <= after || (ids.length > limit && id > (ids[limit] ?? 0))) continue;
      // Mostly the last place, because numbers grow.
      const place = ids.findLastIndex((before) => before < id) + 1;
      ids.splice(place, 0, id);
      ids.length = Math.min(ids.length, limit + 1);
    }
    return { ids: ids.slice(0, limit), more: ids.length > limit };
  }

  /** The keys that end with the lease. */
  keysOf(id: LeaseId): ReadonlySet<KeyId> {
    return this.#keys.get(id) ?? NO_KEYS;
  }

  /** Adds a lease, or puts it in the place of the one with its number. */
  set(lease: Lease): void {
    if (!this.#leases.has(lease.id)) this.#await(lease.id, lease.deadlineMs);
    this.#leases.set(lease.id, lease);
  }

  /** Its keys must have been detached. */
  delete(id: LeaseId): void {
    this.#leases.delete(id);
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
  }

  /** Whether every key belongs to a lease that there is. */
  get isWhole(): boolean {
    return [...this.#keys.keys()].every((id) => this.#leases.has(id));
  }

  /**
   * Leases whose time is up. Each is told again if it is still there: after a while where the
   * caller ends it, else with the next tick, because the caller may lead by then.
   */
  takeDue(nowMs: number, { isEnding }: { readonly isEnding: boolean }): readonly LeaseId[] {
    const due: LeaseId[] = [];
    for (const [tick, ids] of this.#byTick) {
      if (tick * TICK_MS > nowMs) continue;
      this.#byTick.delete(tick);
      for (const id of ids) {
        const lease = this.#leases.get(id);
        if (lease === undefined) continue;
        const isDue = lease.deadlineMs <= nowMs;
        if (isDue) due.push(id);
        this.#await(id, isDue ? nowMs + (isEnding ? RETRY_MS : TICK_MS) : lease.deadlineMs);
      }
    }
    return due;
  }

  #await(id: LeaseId, atMs: number): void {
    const tick = Math.ceil(atMs / TICK_MS);
    const ids = this.#byTick.get(tick);
    if (ids === undefined) this.#byTick.set(tick, [id]);
    else ids.push(id);
  }
}

const NO_KEYS: ReadonlySet<KeyId> = new Set();
