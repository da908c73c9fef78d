/** Tests the simulator by injecting each known bug, which the expected invariant must catch. */
import { describe, expect, test } from "bun:test";
import { failureOf, hunt } from "../../checker/mutants/hunt";
import { mutants } from "../../checker/mutants/index";
import { playScript } from "../../checker/mutants/script";
import { shareOf } from "../../support/shares";

/** How many random clusters a mutant without a script may survive here. */
const SEEDS_MAX = 30;
/** Number of seeds with which each script runs without its mutant. */
const UNMUTATED_SEEDS = 2;

/** Declares the tests of one file's share of the registry. */
export function testMutants(testFile: string): void {
  for (const mutant of shareOf(mutants, testFile)) {
    const { bug, id, script } = mutant;
    describe(`${id} ${bug}`, () => {
      test("is caught", () => expect(failureOf(mutant, hunt(mutant, SEEDS_MAX))).toBeNull());
      if (script === undefined) return;
      test("has a script that passes without the mutant", () => {
        for (let seed = 1; seed <= Math.min(UNMUTATED_SEEDS, script.seedsMax); seed++) {
          playScript(script, `${seed}`, {});
        }
      });
    });
  }
}
