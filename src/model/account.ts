/** Accounts and their rights, as stored in the replicated state. */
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
}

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
}

/** All accounts, with the index of the entry that last changed them. */
export interface ReadAccess extends Access {
  readonly expectedIndex: LogIndex;
}
