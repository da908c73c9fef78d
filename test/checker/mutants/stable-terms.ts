/** Checks that no election happens while a majority can reach the leader. */

import { inspect } from "../../support/inspect";
import { STABLE_TERMS } from "../check-names";
import type { Stage } from "./script";

/** Errors: `InvariantViolation`. */
export function stableTerms({ kit, run }: Stage, ms: number): void {
  const highest = () =>
    Math.max(...kit.nodes.map(({ running }) => inspect(running)?.context.currentTerm ?? 0));
  const before = highest();
  kit.run(ms);
  const after = highest();
  if (after > before) run.cluster.violate(STABLE_TERMS, `terms ran from ${before} to ${after}`);
}
