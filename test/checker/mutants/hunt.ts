/** Tries to catch a mutant with its script or with random scenarios. */

import { InvariantViolation } from "../../../src/simulation/runtime/violation";
import { NO_UNEXPECTED_STOP } from "../check-names";
import { drawScenario } from "../draw-scenario";
import { Run } from "../run";
import { type Mutant, type Runs, recipeOf, whilePatched } from "./mutant";
import { playScript } from "./script";

export interface Hunt {
  /** The violation, or null if the mutant survived. */
  readonly violation: InvariantViolation | null;
  /** How many seeds it took. */
  readonly seeds: number;
  readonly runs: Runs;
}

/** Tries `firstSeed` and then the other seeds from 1 on, until an invariant is broken. */
export function hunt(mutant: Mutant, seedsMax: number): Hunt {
  const runs: Runs = new Map();
  const { script, firstSeed = 1 } = mutant;
  const last = script ? Math.min(seedsMax, script.seedsMax) : seedsMax;
  const others = Array.from({ length: last }, (_, index) => index + 1);
  const seeds = [...new Set([firstSeed, ...others])].slice(0, last);
  for (const [index, seed] of seeds.entries()) {
    const recipe = recipeOf(mutant, runs);
    try {
      whilePatched(mutant, runs, () => {
        if (script) playScript(script, `${seed}`, recipe);
        else new Run(drawScenario(`${seed}`), recipe).carryOut();
      });
    } catch (error) {
      if (!(error instanceof InvariantViolation)) throw error;
      return { violation: error, seeds: index + 1, runs };
    }
  }
  return { violation: null, seeds: last, runs };
}

/**
 * Explains why the hunt failed. Returns null if the expected invariant caught the mutant and every
 * override ran. An override with a wrong name never runs.
 */
export function failureOf(
  { caughtBy, stopsWith }: Mutant,
  { runs, seeds, violation }: Hunt,
): string | null {
  if (violation === null) return `no violation in ${seeds} seeds`;
  if (!caughtBy.some((name) => name === violation.invariant)) {
    return `expected ${caughtBy.join(" or ")}, but got ${violation.message}`;
  }
  // Any crash violates this check, including one that a mistake in the mutant itself causes.
  if (
    violation.invariant === NO_UNEXPECTED_STOP &&
    !(stopsWith && violation.detail.includes(stopsWith))
  ) {
    return `expected a stop with "${stopsWith}", but got ${violation.message}`;
  }
  const unused = [...runs].find(([, count]) => count === 0);
  return unused === undefined ? null : `the override ${unused[0]} never ran`;
}
