/** Checks the results against all targets. */
import type { Results } from "../measurement";
import { markdownTable } from "../tables";
import { againstPeers } from "./against-peers";
import { Figures } from "./figures";
import { standaloneTargets } from "./standalone";
import { evaluateTarget, type Target } from "./target";

export const TARGETS: readonly Target[] = [...againstPeers, ...standaloneTargets];

function formatWithUnit(value: number, unit: Target["unit"]): string {
  if (unit === "times") return `${value.toFixed(2)}×`;
  return `${Math.round(value).toLocaleString("en-US")} ${unit}`;
}

/** Returns the targets for which the results have data. */
export function measuredTargets(results: Results): readonly Target[] {
  const figures = new Figures(results);
  return TARGETS.filter(({ measured }) => measured(figures) !== null);
}

/** One row for each target. */
export function targetsTable(results: Results, targets: readonly Target[] = TARGETS): string {
  const figures = new Figures(results);
  const rows = targets.map((target) => {
    const measured = target.measured(figures);
    const ofFloor = target.ofFloor?.(figures) ?? null;
    const outcome = evaluateTarget(target, measured);
    return [
      target.claim,
      outcome === "missed" && target.isGoal ? "missed (a goal)" : outcome,
      `${target.wanted} ${formatWithUnit(target.limit, target.unit)}`,
      ...[measured, ofFloor].map((value) =>
        value === null ? "–" : formatWithUnit(value, target.unit),
      ),
    ];
  });
  return markdownTable(["target", "", "wanted", "measured", "baseline"], rows);
}
