/** The limits that keep all accounts and roles within one log entry. */
import { utf8Length } from "../base/bytes";
import type { Access } from "./account";
import { ACCOUNT_ROLES_MAX, ACCOUNTS_MAX, ROLE_PERMISSIONS_MAX, ROLES_MAX } from "./limits";

/** What the encoding of a permission takes in addition to its keys. */
const PERMISSION_BYTES = 16;

/** Describes the first count that exceeds its limit, or returns null. */
export function findExcessCount({ accounts, roles = [] }: Access): string | null {
  if (accounts.length > ACCOUNTS_MAX) return `a cluster has at most ${ACCOUNTS_MAX} accounts`;
  if (roles.length > ROLES_MAX) return `a cluster has at most ${ROLES_MAX} roles`;
  if (roles.some(({ permissions }) => permissions.length > ROLE_PERMISSIONS_MAX)) {
    return `a role has at most ${ROLE_PERMISSIONS_MAX} permissions`;
  }
  const hasTooManyRoles = accounts.some(({ roles: held = [] }) => held.length > ACCOUNT_ROLES_MAX);
  return hasTooManyRoles ? `an account has at most ${ACCOUNT_ROLES_MAX} roles` : null;
}

/** The size that `ACCOUNT_PREFIX_BYTES_MAX` limits. */
export function rightsBytes({ accounts, roles = [] }: Access): number {
  let bytes = 0;
  for (const { read, roles: held = [], write } of accounts) {
    for (const { length } of [...read, ...write]) bytes += length;
    for (const role of held) bytes += utf8Length(role);
  }
  for (const { end, key } of roles.flatMap(({ permissions }) => permissions)) {
    bytes += PERMISSION_BYTES + key.length + (end?.length ?? 0);
  }
  return bytes;
}
