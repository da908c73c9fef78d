/** Describes why watchers of this node get no changes, for the cluster's status. */
import { isNearlyFull } from "../../model/shares";
import { shortBudgetMessage, watchesBehindMessages } from "../runtime/status-messages";
import type { StreamBudgets } from "./stream-budgets";
import type { Watches } from "./watches";

/** The modules that admit and serve watches. */
export interface WatchParts {
  readonly streams: Pick<StreamBudgets, "watchSlots">;
  readonly watches: Pick<Watches, "behindCount" | "memory" | "slots">;
}

/** Returns a sentence for each problem. It names no holders, because any caller may read it. */
export function listWatchProblems({ streams, watches }: WatchParts): readonly string[] {
  const refusals = [streams.watchSlots, watches.slots, watches.memory]
    // `usage` sorts all holders, which is too slow for every status of a healthy node.
    .filter((budget) => isNearlyFull(budget) && budget.usage().isShort)
    .map((budget) => `watches are refused, because ${shortBudgetMessage(budget)}`);
  return [...refusals, ...watchesBehindMessages(watches.behindCount)];
}
