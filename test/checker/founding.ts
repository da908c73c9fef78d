/** Random histories that end when named nodes have founded their cluster. They are very short. */
import { calmNetwork } from "../../src/simulation/network/network";
import { Seeded } from "../../src/simulation/runtime/seeded";
import { drawFoundingFaults } from "./draw-naming";
import { enrollAll } from "./liveness/liveness";
import { calmSetup } from "./mutants/script";
import { Run } from "./run";

/** Plays one history with all invariants, until all nodes vote. Throws `InvariantViolation`. */
export function playFounding(seed: string): void {
  const random = new Seeded(seed).fork("founding");
  const nodes = random.pick([2, 3, 3, 3, 4, 5]);
  const network = { ...calmNetwork, delayMsMean: random.pick([0.5, 5, 30]) };
  const setup = { ...calmSetup, nodes, naming: { hosts: nodes }, network, streams: true };
  const actions = drawFoundingFaults(random, { setup, id: 0 }, random.whole(2, 10));
  const durationMs = (actions.at(-1)?.atMs ?? 0) + 200;
  const run = new Run({ seed, setup, durationMs, actions, core: [] });
  run.performActions();
  enrollAll(run);
}
