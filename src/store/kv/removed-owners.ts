/**
 * Frees the leases and sessions of removed accounts, except those that others may still rely on.
 *
 * A lease with keys is never ended early, because the holder of a lock trusts its TTL. A session
 * with results keeps them for retries. An empty lease that expires soon is left to the account
 * that replaces its owner, which may renew it.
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
  /** For each removed owner, the latest deadline of an empty lease that is kept. */
  const keptUntilMs = new Map<Owner, number>();
  for (const { name } of access.access.accounts) {
    const held = holdings.of(name);
    if (held.leases + held.sessions === 0 || next.named(name) !== undefined) continue;
    const couldWrite = access.named(name)?.writable.length !== 0;
    keptUntilMs.set(name, couldWrite ? lastTimeMs + HANDOVER_MS_MAX : Number.NEGATIVE_INFINITY);
  }
  if (keptUntilMs.size === 0) return;
  for (const lease of leases.all()) {
    const isKept = lease.deadlineMs <= (keptUntilMs.get(lease.owner) ?? Number.POSITIVE_INFINITY);
    if (!isKept && leases.keysOf(lease.id).size === 0) state.removeLease(lease);
    yield 1;
  }
  yield* sessions.removeWhere(({ owner, slots }) => slots.size === 0 && keptUntilMs.has(owner));
}
