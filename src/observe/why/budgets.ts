/** Reports each budget that is short, and who holds it. */

import { formatBytes, formatList } from "../../actors/runtime/phrases";
import { BUDGETS, type BudgetName } from "../../model/shares";
import type { ShownHolder } from "../../model/usage";
import type { HealthCheck, HealthInputs } from "./evidence";

/** A budget of bytes is rarely used to the last byte. */
const EXHAUSTED_SHARE_MIN = 0.9;

export function explainBudgets({
  diagnostics,
  shownBudgets,
}: HealthInputs): readonly HealthCheck[] {
  return diagnostics.shortBudgets().map(({ capacity, name, used }) => {
    const use = `${formatAmount(name, used)} of ${formatAmount(name, capacity)} in use`;
    const holders = (shownBudgets?.find((shown) => shown.name === name)?.holders ?? []).map(
      (holder) => `${describeHolder(holder)} (${formatAmount(name, holder.amount)})`,
    );
    const heldBy = holders.length === 0 ? "" : `, held by ${formatList(holders)}`;
    const state = used < EXHAUSTED_SHARE_MIN * capacity ? "was recently" : "is";
    const says = `the budget for ${BUDGETS[name].noun} ${state} exhausted: ${use}${heldBy}`;
    return { about: `budget/${name}`, ok: false, says, numbers: { capacity, used } };
  });
}

const formatAmount = (name: BudgetName, amount: number): string =>
  BUDGETS[name].unit === "bytes" ? formatBytes(amount) : `${amount}`;

function describeHolder({ kind, name }: ShownHolder): string {
  if (kind === "none") return "this node and its peers";
  return kind === "others" ? "other callers" : `${kind} ${name}`;
}
