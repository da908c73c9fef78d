import type { NodeRecipe } from "../../src/simulation/node/node";
import { mutants } from "../../test/checker/mutants";
import { type Runs, recipeOf, whilePatched } from "../../test/checker/mutants/mutant";

/** Calls `run` with the mutant's node settings while its patches apply. No ID means no mutant. */
export function withMutant<Result>(
  id: string | undefined,
  run: (recipe: Partial<NodeRecipe>) => Result,
): Result {
  const mutant = mutants.find((known) => known.id === id);
  if (mutant === undefined) return run({});
  const runs: Runs = new Map();
  const recipe = recipeOf(mutant, runs);
  return whilePatched(mutant, runs, () => run(recipe));
}
