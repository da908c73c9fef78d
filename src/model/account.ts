/** Accounts, roles and their rights, as stored in the replicated state. */
import { compareBytes, utf8Bytes, utf8Length } from "../base/bytes";
import { ACCOUNT_NAME_LEVEL, HISTORY_LEVEL, ROLE_LEVEL } from "./levels";
import { ACCOUNT_NAME_BYTES_MAX } from "./limits";
import type { KeySpan } from "./txn";
import type { AccountId, Key, LogIndex } from "./types";

/** Rights to the cluster in ascending order. Each includes the previous ones. */
export const CLUSTER_RIGHTS = ["none", "operate", "administer"] as const;

export type ClusterRight = (typeof CLUSTER_RIGHTS)[number];

export interface Rights {
  /** The readable key prefixes. The empty prefix matches all keys. */
  readonly read: readonly Key[];
  readonly write: readonly Key[];
  readonly cluster: ClusterRight;
}

/** Stored by name. The order is that of etcd's `Permission.Type`. */
export const KEY_ACCESSES = ["read", "write", "readwrite"] as const;

export type KeyAccess = (typeof KEY_ACCESSES)[number];

/** Access to one key (`end` is null), to a range, or to all keys from `key` on (`end` is ""). */
export interface Permission extends KeySpan {
  readonly access: KeyAccess;
}

/** A named set of rights that accounts share. */
export interface Role {
  readonly name: string;
  /** Sorted by key. No two have the same span. */
  readonly permissions: readonly Permission[];
  readonly cluster: ClusterRight;
}

/** As in etcd, this role grants every right, whatever it lists, and even if it was never added. */
export const ROOT_ROLE = "root";

/** The smallest key. As in etcd, a permission for all keys starts with it. */
export const FIRST_KEY = "\0" as Key;

/** The authentication method of an account. Secrets are stored only as hashes. */
export type AuthMethod =
  | { readonly kind: "token"; readonly hash: string; readonly expiresMs: number | null }
  | { readonly kind: "password"; readonly hash: string }
  /** A client certificate whose common name is the account name. */
  | { readonly kind: "certificate" };

export interface Account extends Rights {
  /** IDs are never reused. An account gets a new ID when its secret changes. */
  readonly id: AccountId;
  readonly name: string;
  readonly authMethod: AuthMethod;
  /** The sorted names of its roles, whose rights it has in addition to its own. */
  readonly roles?: readonly string[];
  /** Whether a client certificate with its name can replace its password, as for etcd's users. */
  readonly acceptsCertificate?: boolean;
}

export const nameRule = (owner: "an account" | "a role"): string =>
  `${owner}'s name has 1 to ${ACCOUNT_NAME_BYTES_MAX} bytes of UTF-8`;

/** As in etcd, a name can contain any character, so escape it wherever it is displayed. */
export const isValidName = (name: string): boolean =>
  name !== "" && name.isWellFormed() && utf8Length(name) <= ACCOUNT_NAME_BYTES_MAX;

/** Orders names by their UTF-8 bytes, as etcd does. */
export const compareNames = (one: string, other: string): number =>
  compareBytes(utf8Bytes(one), utf8Bytes(other));

/**
 * The name of the account that granted a lease or first used an idempotency key. It is not an ID,
 * because the ID changes with the secret. It is null without authentication and below level 5.
 */
export type Owner = string | null;

export interface Access {
  /** Whether authentication is on. Accounts can be created while it is off. */
  readonly isEnabled: boolean;
  readonly lastId: AccountId;
  readonly accounts: readonly Account[];
  /** Sorted by name. */
  readonly roles?: readonly Role[];
}

/** Whether the account has a field that requires `ROLE_LEVEL`. */
export const hasRoleFields = ({ acceptsCertificate = false, roles = [] }: Account): boolean =>
  acceptsCertificate || roles.length > 0;

export const needsRoleLevel = ({ accounts, roles = [] }: Access): boolean =>
  roles.length > 0 || accounts.some(hasRoleFields);

/** The names that are valid below `ACCOUNT_NAME_LEVEL`. */
const SIMPLE_NAME = /^(?!\.{1,2}$)[\w.@-]{1,64}$/;

/** The lowest command level at which a cluster can hold these accounts and roles. */
export function accessLevel(access: Access): number {
  const { accounts, roles = [] } = access;
  if ([...accounts, ...roles].some(({ name }) => !SIMPLE_NAME.test(name)))
    return ACCOUNT_NAME_LEVEL;
  return needsRoleLevel(access) ? ROLE_LEVEL : HISTORY_LEVEL;
}

/** All accounts, with the index of the entry that last changed them. */
export interface ReadAccess extends Access {
  readonly expectedIndex: LogIndex;
}
