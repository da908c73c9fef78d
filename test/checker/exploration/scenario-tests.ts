import { expect, test } from "bun:test";
import { explore, type Scenario } from "./explore";
import { formatCounterexample } from "./search";

/** Only stops a search that hangs. */
export const SEARCH_TIMEOUT_MS = 20 * 60_000;

/** Defines a test that explores the scenario, in which every expected outcome must also occur. */
export function testScenario(scenario: Scenario): void {
  const check = () => {
    const result = explore(scenario);
    console.log(`${scenario.name}: ${result.states} states`);
    const counterexample = formatCounterexample(result);
    if (counterexample !== null) throw new Error(counterexample);
    expect(result.outcomes).toEqual(new Set(scenario.outcomes));
  };
  test(`enrollment is safe and settles: ${scenario.name}`, check, SEARCH_TIMEOUT_MS);
}
