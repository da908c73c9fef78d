/** Replays one run and prints its trace. */
import { attempt } from "../../test/checker/attempt";
import { drawScenario } from "../../test/checker/draw-scenario";
import { readScenario } from "../../test/checker/scenario-file";
import { Trace } from "../../test/checker/trace";
import { withMutant } from "./with-mutant";

export type Replayed = { readonly seed: string } | { readonly scenario: string };

/** Returns whether all invariants held. */
export function replay(what: Replayed, mutant: string | undefined): boolean {
  const scenario = "seed" in what ? drawScenario(what.seed) : readScenario(what.scenario).scenario;
  const trace = new Trace((line) => console.log(line));
  const { setup } = scenario;
  console.log(`${setup.nodes} nodes, ${scenario.actions.length} actions, seed ${scenario.seed}`);
  const { violation, hash, events, atMs } = withMutant(mutant, (recipe) =>
    attempt(scenario, { recipe: { ...recipe, ...trace.recipe }, watch: trace.watch }),
  );
  const end = violation ? `${violation.invariant}: ${violation.detail}` : "all invariants held";
  console.log(`\n${end}\n${events} events in ${atMs} ms of virtual time, trace ${hash}`);
  return violation === null;
}
