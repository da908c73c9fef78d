/** Script helpers that add a member to a healthy cluster. */
import { configurationOf } from "../../../src/machines/raft/context";
import type { Simulation } from "../../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";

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

/** Returns the leader's latest configuration. */
export function configurationAtLeader(kit: Simulation) {
  const context = inspect(kit.leader())?.context;
  if (context === undefined) throw new Error("no leader is running");
  return configurationOf(context);
}
