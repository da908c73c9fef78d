/** Replays every regression scenario. */
import { describe, expect, test } from "bun:test";
import { basename } from "node:path";
import { actionKinds } from "../checker/actions";
import { attempt } from "../checker/attempt";
import { checkNames } from "../checker/checks";
import { mutants } from "../checker/mutants";
import { readScenario, scenarioFiles } from "../checker/scenario-file";

describe("regression scenarios", () => {
  for (const path of scenarioFiles()) {
    const { invariant, mutant, scenario, story } = readScenario(path);
    test(`${basename(path)}: ${story}`, () => {
      const known = actionKinds.map(({ name }) => name);
      expect(known).toEqual(expect.arrayContaining(scenario.actions.map(({ kind }) => kind)));
      expect(checkNames).toContain(invariant);
      expect([null, ...mutants.map(({ id }) => id)]).toContain(mutant);
      const { done, violation } = attempt(scenario);
      expect(violation).toBeNull();
      const times = Object.values(done).reduce((sum, count) => sum + count, 0);
      expect(times).toBe(scenario.actions.length);
    });
  }

  test("at least one scenario file exists", () => expect(scenarioFiles()).not.toBeEmpty());
});
