/** Replays one run and prints its trace. */
import type { Scenario } from "../../test/checker/scenario";
import { Trace } from "../../test/checker/trace";
import { hashedAttempt } from "./results-hash";
import { withMutant } from "./with-mutant";

/** Returns whether all invariants held. */
export function replay(scenario: Scenario, mutant: string | undefined): boolean {
  const trace = new Trace((line) => console.log(line));
  const { setup } = scenario;
  console.log(`${setup.nodes} nodes, ${scenario.actions.length} actions, seed ${scenario.seed}`);
  const { violation, hash, resultsHash, events, atMs } = withMutant(mutant, (recipe) =>
    hashedAttempt(scenario, { recipe: { ...recipe, ...trace.recipe }, watch: trace.watch }),
  );
  const end = violation ? `${violation.invariant}: ${violation.detail}` : "all invariants held";
  const hashes = `results ${resultsHash}, trace ${hash}`;
  console.log(`\n${end}\n${events} events in ${atMs} ms of virtual time, ${hashes}`);
  return violation === null;
}
