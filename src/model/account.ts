/** Accounts and their rights, as the replicated state holds them. */
import type { AccountId, Key, LogIndex } from "./types";

/** What an account may do to the cluster; each includes those before it. */
export const CLUSTER_RIGHTS = ["none", "operate", "administer"] as const;

export type ClusterRight = (typeof CLUSTER_RIGHTS)[number];

export interface Rights {
  /** Keys that begin with one of these may be read; the empty one stands for all keys. */
  readonly read: readonly Key[];
  readonly write: readonly Key[];
  readonly cluster: ClusterRight;
}

/** How a caller shows that it is an account. Secrets are kept as hashes alone. */
export type Proof =
  | { readonly kind: "token"; readonly hash: string; readonly expiresMs: number | null }
  | { readonly kind: "password"; readonly hash: string }
  /** A client certificate whose common name is the account's. */
  | { readonly kind: "certificate" };

export interface Account extends Rights {
  /** Never given twice: an account that gets another secret gets another number. */
  readonly id: AccountId;
  readonly name: string;
  readonly proof: Proof;
}

/**
 * The name of the account that granted a lease or first used an idempotency key. It is a name
 * because a new secret gives an account a new ID. null without authentication, and before level 5.
 */
export type Owner = string | null;

export interface Access {
  /** Whether every request needs an account. Accounts can be made before. */
  readonly isEnabled: boolean;
  readonly lastId: AccountId;
  readonly accounts: readonly Account[];
}

/** All accounts, and the entry that they are of. */
export interface ReadAccess extends Access {
  readonly basis: LogIndex;
}
