import type { NodeRecipe } from "../../src/simulation/node";
import { mutants } from "../../test/checker/mutants";
import { recipeOf } from "../../test/checker/mutants/mutant";

/** Returns the node settings that inject a mutant, or no overrides if there is none. */
export function mutantRecipe(id: string | undefined): Partial<NodeRecipe> {
  const mutant = mutants.find((known) => known.id === id);
  return mutant ? recipeOf(mutant, new Map()) : {};
}
