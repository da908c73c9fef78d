/** Script helpers that add a member to a healthy cluster. */
import type { Simulation } from "../../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../../src/simulation/node/node";

/** Long enough for disks to be bound, and for a learner to be seen to keep up. Units: ms. */
const SETTLING_MS = 2000;

/** Adds a permanent learner and waits until it is bound and has caught up. */
export function addLearner(kit: Simulation): SimulatedNode {
  kit.leader();
  kit.run(SETTLING_MS);
  const learner = kit.join();
  kit.addMember(learner, { stays: true }).wait();
  kit.run(SETTLING_MS);
  return learner;
}
