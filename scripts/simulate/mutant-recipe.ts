import type { NodeRecipe } from "../../src/simulation/node";
import { mutants } from "../../test/simulation/mutants";
import { recipeOf } from "../../test/simulation/mutants/mutant";

/** Returns the node settings that inject a mutant, or no overrides if there is none. */
export function mutantRecipe(id: string | undefined): Partial<NodeRecipe> {
  const mutant = mutants.find((known) => known.id === id);
  return mutant ? recipeOf(mutant, new Map()) : {};
}
