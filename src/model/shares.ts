/**
 * Fair shares of a budget. A caller may use whatever is idle, but cannot keep others from their
 * share. The rules are pure, so the replicated state can apply them too.
 */
import type { AccountId } from "./types";

/**
 * Who holds a part of a budget: an account, or without authentication the address of a connection.
 * `NO_ACCOUNT` stands for the node itself, its peers, and callers that cannot be told apart.
 */
export type Holder = AccountId | string;

/**
 * The rule for a full budget whose holdings can be taken back (max-min fairness). A caller that
 * holds `held` may take from one that holds `other`, if that one still has at least as much
 * afterwards. Two callers therefore never take the same unit back and forth.
 */
export const mayDisplace = (held: number, wanted: number, other: number): boolean =>
  held + wanted <= other - wanted;

export interface Claim {
  readonly capacity: number;
  /** How far callers that hold little may exceed `capacity`, all together. */
  readonly reserve: number;
  /** What all callers hold, what this caller holds, and what it requests in addition. */
  readonly used: number;
  readonly held: number;
  readonly wanted: number;
}

/**
 * The rule for a budget whose holdings cannot be taken back. One caller can use the whole capacity.
 * Beyond it, a caller must leave as much of the reserve free as it then holds in total.
 */
export function fitsShare({ capacity, held, reserve, used, wanted }: Claim): boolean {
  const free = capacity - used - wanted;
  return free >= 0 || held + wanted <= free + reserve;
}

/** The budgets of a node. `noun` names a budget in messages. */
export const BUDGETS = {
  writes: { noun: "writes in flight", unit: "count" },
  reads: { noun: "reads in flight", unit: "count" },
  large_requests: { noun: "large requests", unit: "bytes" },
  large_responses: { noun: "large responses", unit: "bytes" },
  watch_streams: { noun: "watch streams", unit: "count" },
  watches: { noun: "watches and lock waiters", unit: "count" },
  watch_buffers: { noun: "watch buffers", unit: "bytes" },
  downloads: { noun: "backup downloads", unit: "count" },
} as const;
export type BudgetName = keyof typeof BUDGETS;

export interface Holding {
  readonly holder: Holder;
  readonly amount: number;
}

/** The state of one budget on one node. Amounts are in the budget's `unit`. */
export interface BudgetUsage {
  readonly name: BudgetName;
  readonly capacity: number;
  /** It can exceed `capacity` by the last request. */
  readonly used: number;
  /** Largest first. */
  readonly holders: readonly Holding[];
}
