/** The small bounds of the exploration of enrollment, and the bugs that they must reveal. */
import { expect, test } from "bun:test";
import { assert } from "../../../src/base/assert";
import { enrollmentMachine } from "../../../src/machines/enrollment/enrollment.machine";
import { WAIT_REASONS } from "../../../src/machines/enrollment/wait-reasons";
import { explore } from "../../checker/exploration/explore";
import { DATA_KEPT, SERVES_OR_WAITS, SINGLE_CLUSTER } from "../../checker/exploration/properties";
import { SEARCH_TIMEOUT_MS, testScenario } from "../../checker/exploration/scenario-tests";
import { LARGE, SMALL } from "../../checker/exploration/scenarios";
import { replace, whilePatched } from "../../checker/mutants/mutant";
import { nameMutants } from "../../checker/mutants/names";

for (const scenario of Object.values(SMALL)) testScenario(scenario);

test("the scenarios expect only known reasons to wait", () => {
  const outcomes = [...Object.values(SMALL), ...LARGE].flatMap((scenario) => scenario.outcomes);
  expect(outcomes.filter((one) => one !== "serves" && !WAIT_REASONS.includes(one))).toEqual([]);
});

test.each([
  ["founds-without-silent-peers", SINGLE_CLUSTER, SMALL.founding],
  ["founds-on-any-pledge", SINGLE_CLUSTER, SMALL.founding],
  ["founds-despite-evidence", DATA_KEPT, SMALL.evidence],
])(
  "the mutant %s violates: %s",
  (id, property, scenario) => {
    const mutant = nameMutants.find((one) => one.id === id);
    assert(mutant !== undefined, "the mutant exists");
    const { counterexample } = whilePatched(mutant, new Map(), () => explore(scenario));
    expect(counterexample?.property).toBe(property);
  },
  SEARCH_TIMEOUT_MS,
);

test(
  "founders that keep an outdated pledge never settle",
  () => {
    const { guards } = enrollmentMachine.implementations;
    const restore = replace(guards, "isPledgeOutdated", () => () => false);
    try {
      expect(explore(SMALL.founding).counterexample?.property).toBe(SERVES_OR_WAITS);
    } finally {
      restore();
    }
  },
  SEARCH_TIMEOUT_MS,
);
