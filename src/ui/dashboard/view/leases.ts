/** Finds locks among leased keys: the key of a lock ends with the number of its lease, in hex. */
import type { LeaseStatus, ListedKey } from "../../../client/index";

type LeasedKey = Pick<ListedKey, "key" | "key_encoding" | "lease">;

/** Returns the distinct names of the locks that have a holder or a waiter. */
export function locksAmong(keys: readonly LeasedKey[]): readonly string[] {
  const names = keys.flatMap(({ key, key_encoding: encoding, lease }) => {
    if (lease === undefined || encoding !== undefined) return [];
    const end = `/${BigInt(lease).toString(16)}`;
    return key.length > end.length && key.endsWith(end) ? key.slice(0, -end.length) : [];
  });
  return [...new Set(names)].toSorted();
}

/** Returns the names of the locks among the keys attached to `leases`. */
export const listLockNames = (leases: readonly LeaseStatus[]): readonly string[] =>
  locksAmong(leases.flatMap(({ keys, lease }) => keys.map((key) => ({ ...key, lease }))));
