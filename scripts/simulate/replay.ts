/** Replays one run and prints its trace. */
import { drawScenario } from "../../test/checker/draw-scenario";
import { readScenario } from "../../test/checker/scenario-file";
import { Trace } from "../../test/checker/trace";
import { hashedAttempt } from "./results-hash";
import { withMutant } from "./with-mutant";

export type Replayed = { readonly seed: string } | { readonly scenario: string };

/** Returns whether all invariants held. */
export function replay(what: Replayed, mutant: string | undefined): boolean {
  const scenario = "seed" in what ? drawScenario(what.seed) : readScenario(what.scenario).scenario;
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
