/** Reports each budget that is short, and who holds it. */

import { formatAmount, formatList, shortBudgetMessage } from "../../actors/runtime/status-messages";
import type { ShownHolder } from "../../model/usage";
import type { HealthCheck, HealthInputs } from "./evidence";

export function explainBudgets({
  diagnostics,
  shownBudgets,
}: HealthInputs): readonly HealthCheck[] {
  return diagnostics.shortBudgets().map(({ capacity, name, used }) => {
    const holders = (shownBudgets?.find((shown) => shown.name === name)?.holders ?? []).map(
      (holder) => `${describeHolder(holder)} (${formatAmount(name, holder.amount)})`,
    );
    const heldBy = holders.length === 0 ? "" : `, held by ${formatList(holders)}`;
    const says = shortBudgetMessage({ capacity, name, used }) + heldBy;
    return { about: `budget/${name}`, ok: false, says, numbers: { capacity, used } };
  });
}

function describeHolder({ kind, name }: ShownHolder): string {
  if (kind === "none") return "this node and its peers";
  return kind === "others" ? "other callers" : `${kind} ${name}`;
}
