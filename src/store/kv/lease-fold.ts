/** Folds the commands that are about leases into the state. */

import type { Owner } from "../../model/account";
import type { GrantCommand, RenewCommand, RevokeCommand } from "../../model/command";
import { OWNER_LEVEL } from "../../model/levels";
import { type LeaseId, leaseId, NO_LEASE, revision } from "../../model/types";
import type { KvState } from "./kv-state";

/** No state has more. */
export const LEASES_MAX = 1_000_000;

/** The new lease's number, or why there is none. */
export function grant(
  state: KvState,
  { lease: wanted, ttlMs }: GrantCommand,
  owner: Owner,
): LeaseId | "leaseExists" | "tooManyLeases" {
  const { lastIndex, lastTimeMs, leases } = state;
  if (leases.size >= LEASES_MAX) return "tooManyLeases";
  if (leases.get(wanted) !== undefined) return "leaseExists";
  // Two restores of one backup have the same log indexes, but different revisions.
  let free = lastIndex + (state.level >= OWNER_LEVEL ? state.currentRevision : 0);
  // A client may have chosen the number of this very entry.
  while (leases.get(leaseId(free)) !== undefined) free++;
  const id = wanted === NO_LEASE ? leaseId(free) : wanted;
  state.setLease({ id, ttlMs, deadlineMs: lastTimeMs + ttlMs, owner });
  return id;
}

/** The whole time of each lease, 0 where there is none. */
export function renew(state: KvState, { leases }: RenewCommand): readonly number[] {
  return leases.map((id) => {
    const lease = state.leases.get(id);
    if (lease === undefined) return 0;
    const { owner, ttlMs } = lease;
    state.setLease({ id, ttlMs, deadlineMs: state.lastTimeMs + ttlMs, owner });
    return ttlMs;
  });
}

/**
 * Deletes the keys of all leases at one revision, in their order. Answers how many there were; null
 * where there is no such lease.
 */
export function revoke(state: KvState, { isExpiry, leases }: RevokeCommand): number | null {
  const { lastTimeMs, versions } = state;
  const ended = [...new Set(leases)]
    .map((id) => state.leases.get(id))
    .filter((lease) => lease !== undefined)
    .filter(({ deadlineMs }) => !isExpiry || deadlineMs <= lastTimeMs);
  if (ended.length === 0) return null;
  const keys = ended
    .flatMap(({ id }) => [...state.leases.keysOf(id)])
    .map((keyId) => versions.open(versions.newest(keyId)).key())
    .sort((one, other) => (one < other ? -1 : 1));
  const at = revision(state.currentRevision + 1);
  for (const key of keys) state.remove(versions.idOf(key), key, at);
  for (const lease of ended) state.endLease(lease);
  return keys.length;
}
