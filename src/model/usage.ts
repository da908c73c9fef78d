/** Types for reporting what holds the memory and the budgets of a node. */
import type { Owner } from "./account";
import type { QuotaStatus } from "./cluster-status";
import type { KeyRange } from "./rights";
import type { BudgetName } from "./shares";
import type { Key, NodeId, Revision } from "./types";

export interface UsageQuery {
  /** Only keys with this prefix are measured. */
  readonly prefix: Key;
  /** The maximum number of prefixes, and of holders. */
  readonly limit: number;
}

export interface PrefixQuery extends UsageQuery {
  /** Only keys in these sorted, disjoint ranges are measured. */
  readonly ranges: readonly KeyRange[];
}

/** The memory of a set of keys, as the quota counts it. */
export interface KeyUsage {
  readonly keys: number;
  readonly keyBytes: number;
  /** Old versions, including those of deleted keys. */
  readonly historyBytes: number;
}

export interface PrefixUsage extends KeyUsage {
  readonly prefix: Key;
  /** Whether this is a single key. `prefix` is then the key, or the beginning of a long one. */
  readonly isKey: boolean;
}

/** The memory of the state that has an owner. */
export interface OwnedUsage {
  readonly leases: number;
  readonly leaseBytes: number;
  readonly sessions: number;
  /** Cached results, including those in sessions. */
  readonly results: number;
  /** The memory of the sessions and the cached results. */
  readonly resultBytes: number;
}

export interface StateUsage {
  readonly revision: Revision;
  /** The whole state, regardless of the query. */
  readonly total: KeyUsage & OwnedUsage;
  /** All keys that the query selects. */
  readonly selected: KeyUsage;
  /** The selected keys that queues keep after a job: its result, or its marker of `once`. */
  readonly keptJobs: KeyUsage;
  /** Largest first. */
  readonly prefixes: readonly PrefixUsage[];
  readonly owners: ReadonlyMap<Owner, OwnedUsage>;
}

/**
 * `others` combines the holders that the caller may not see and those beyond the limit. `none` is
 * what belongs to no account or connection.
 */
export const HOLDER_KINDS = ["account", "connection", "others", "none"] as const;

/** A holder as one caller sees it. */
export interface ShownHolder {
  readonly kind: (typeof HOLDER_KINDS)[number];
  /** The name of the account or the connection's address, or `host:*` for several; else null. */
  readonly name: string | null;
}

export interface ShownBudget {
  readonly name: BudgetName;
  readonly capacity: number;
  readonly used: number;
  readonly holders: readonly (ShownHolder & { readonly amount: number })[];
}

export interface BudgetReport {
  readonly node: NodeId;
  readonly budgets: readonly ShownBudget[];
}

/** The usage of a node, reduced to the keys and accounts that the caller may see. */
export interface UsageReport extends Omit<StateUsage, "owners" | "prefixes">, BudgetReport {
  readonly quota: QuotaStatus | null;
  /** `writers` are accounts that may write to the prefix, but not to all keys. */
  readonly prefixes: readonly (PrefixUsage & { readonly writers: readonly string[] })[];
  readonly owners: readonly (ShownHolder & OwnedUsage)[];
}
