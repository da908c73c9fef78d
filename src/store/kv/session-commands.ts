/**
 * Decides whether a write of a client session is new, a retry, or too late. Its idempotency key is
 * `<session>.<slot>.<sequence>`, and a slot keeps only its last result. If that has sequence 5:
 *
 *     6 or more    a new write
 *     5            a retry, or a mismatch if the command differs
 *     4 or less    expired, because its result is gone
 */

import type { Principal } from "../../model/access";
import { mayShareLease } from "../../model/access";
import { SESSION_LEVEL } from "../../model/levels";
import { parseSessionKey, type SessionKey } from "../../model/session";
import type { CachedResult, Fingerprint } from "./cached-result";
import { sameFingerprint } from "./idempotency";
import type { KvState } from "./kv-state";

/** Returns null for an ordinary idempotency key. */
export const findSessionKey = ({ level }: KvState, key: string): SessionKey | null =>
  level >= SESSION_LEVEL ? parseSessionKey(key) : null;

/**
 * Returns the cached result for a retry, "mismatch" for a conflicting use of the key, or null for a
 * new write. "expired" means that an earlier use cannot be ruled out, so the write must not run.
 *
 * A session is shared like a lease. To any other account, it does not exist. `account` is undefined
 * while authentication is off.
 */
export function findSessionUse(
  { access, sessions }: Pick<KvState, "access" | "sessions">,
  key: SessionKey,
  fingerprint: Fingerprint,
  account: Principal | undefined,
): CachedResult | "mismatch" | "expired" | null {
  const session = sessions.get(key.session);
  if (session === undefined) return "expired";
  const isOwn = account === undefined || account.name === session.owner;
  if (!isOwn && !mayShareLease(access, account, session.owner)) return "expired";
  const last = session.slots.get(key.slot);
  if (last === undefined || last.sequence < key.sequence) return null;
  if (last.sequence > key.sequence) return "expired";
  return sameFingerprint(last.fingerprint, fingerprint) ? last : "mismatch";
}
