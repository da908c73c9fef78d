/**
 * Frees the empty leases and sessions of an account when it is removed. It keeps those that others
 * may still rely on:
 *
 * - A lease with keys, because the holder of a lock trusts its TTL.
 * - A session with results, for retries.
 * - An empty lease that expires soon, if its owner could write. An account that replaces the owner
 *   may renew it.
 */
import type { Sliced } from "../../base/sliced";
import type { AccessTable } from "../../model/access";
import type { Owner } from "../../model/account";
import { REMOVED_OWNER_LEVEL } from "../../model/levels";
import type { KvState } from "./kv-state";

/** How long an empty lease can outlive its owner without a renewal. Equal on all nodes. */
export const HANDOVER_MS_MAX = 60_000;

/** Must run before `next` replaces the accounts of the state. */
export function* releaseRemovedOwners(state: KvState, next: AccessTable): Sliced<void> {
  if (state.level < REMOVED_OWNER_LEVEL) return;
  const { access, holdings, lastTimeMs, leases, sessions } = state;
  const removed = new Map<Owner, { readonly couldWrite: boolean }>();
  for (const { name } of access.access.accounts) {
    const held = holdings.of(name);
    if (held.leases + held.sessions === 0 || next.named(name) !== undefined) continue;
    const couldWrite = access.named(name)?.writable.length !== 0;
    removed.set(name, { couldWrite });
  }
  if (removed.size === 0) return;
  for (const lease of leases.all()) {
    const owner = removed.get(lease.owner);
    if (owner !== undefined && leases.keysOf(lease.id).size === 0) {
      const mayBeHandedOver = owner.couldWrite && lease.deadlineMs <= lastTimeMs + HANDOVER_MS_MAX;
      if (!mayBeHandedOver) state.removeLease(lease);
    }
    yield 1;
  }
  yield* sessions.removeWhere(({ owner, slots }) => slots.size === 0 && removed.has(owner));
}
