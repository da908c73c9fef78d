/** Lets a test await the promises of a node's handle while virtual time passes. */
import type { NodeHandle } from "../../src/actors/node-handle";
import type { Simulation } from "../../src/simulation";
import type { SimulatedNode } from "../../src/simulation/node";

export function handleOf({ running }: SimulatedNode): NodeHandle {
  if (!running) throw new Error("the node is not running");
  return running.actor.handle;
}

/** Runs the simulation until the promise settles. Returns its value, or its error. */
export async function awaited(sim: Simulation, promise: Promise<unknown>): Promise<unknown> {
  const settled = Promise.allSettled([promise]);
  const nextTurn = () => new Promise<null>((resolve) => setImmediate(resolve, null));
  while ((await Promise.race([settled, nextTurn()])) === null) sim.run(10);
  const [end] = await settled;
  return end.status === "fulfilled" ? end.value : end.reason;
}
