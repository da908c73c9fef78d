/** Prints each mutant and the check that caught it. */
import { checkNames } from "../../test/checker/checks";
import { inapplicableMutants, mutants } from "../../test/checker/mutants";
import { failureOf, hunt } from "../../test/checker/mutants/hunt";

const ID_WIDTH = Math.max(...mutants.map(({ id }) => id.length)) + 1;
const CAUGHT_WIDTH = Math.max(...checkNames.map((name) => name.length)) + "! ".length + 1;
const SEEDS_WIDTH = 12;

const row = (id: string, caughtBy: string, seeds: string, bug: string) =>
  console.log(
    id.padEnd(ID_WIDTH) + caughtBy.padEnd(CAUGHT_WIDTH) + seeds.padEnd(SEEDS_WIDTH) + bug,
  );

/** Returns whether every mutant was caught by its expected check. `onlyId` selects one. */
export function printMutants(seedsMax: number, onlyId?: string): boolean {
  row("id", "caught by", "seeds", "bug");
  let allCaught = true;
  for (const mutant of mutants.filter(({ id }) => onlyId === undefined || id === onlyId)) {
    const caught = hunt(mutant, seedsMax);
    const failure = failureOf(mutant, caught);
    allCaught &&= failure === null;
    const by = `${failure === null ? "" : "! "}${caught.violation?.invariant ?? "nothing"}`;
    const seedsText = `${caught.seeds}${mutant.script ? " by script" : ""}`;
    row(mutant.id, by, seedsText, failure === null ? mutant.bug : `${mutant.bug} (${failure})`);
  }
  if (onlyId !== undefined) return allCaught;
  for (const [id, reason] of Object.entries(inapplicableMutants))
    row(id, "cannot apply", "", reason);
  return allCaught;
}
