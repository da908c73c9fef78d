/** Lets a test await the promises of a node's handle while virtual time passes. */
import type { NodeHandle } from "../../src/actors/node-handle";
import type { Command, CommandResult } from "../../src/model/command";
import { RequestError } from "../../src/model/errors";
import type { Done, RequestKind, RequestOf, ResponseOf } from "../../src/model/request";
import { NO_ACCOUNT } from "../../src/model/types";
import type { Simulation } from "../../src/simulation";
import { trusted } from "../../src/simulation/cluster/pending-request";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { inspect } from "./inspect";

export function handleOf({ running }: SimulatedNode): NodeHandle {
  if (!running) throw new Error("the node is not running");
  return running.actor.handle;
}

/** Turns a call with a callback into a promise. */
export function promised<Response>(start: (done: Done<Response>) => void): Promise<Response> {
  return new Promise((resolve, reject) => {
    start((end) => (end instanceof RequestError ? reject(end) : resolve(end)));
  });
}

/** Executes a request on a node without checking rights. */
export function executed<Kind extends RequestKind>(
  { running }: SimulatedNode,
  request: RequestOf<Kind>,
  timeoutMs = 5000,
): Promise<ResponseOf<Kind>> {
  if (!running) throw new Error("the node is not running");
  return promised((done) => running.actor.handle.execute<Kind>(request, trusted(timeoutMs), done));
}

/** Proposes a command without waiting for its level, and returns the result as it is stored. */
export function proposed(
  { running }: SimulatedNode,
  command: Command,
  account = NO_ACCOUNT,
): Promise<CommandResult> {
  if (!running) throw new Error("the node is not running");
  const { proposals } = inspect(running);
  return promised((done) => proposals.propose(command, { account, timeoutMs: 5000 }, done));
}

/** Runs the simulation until the promise settles. Returns its value, or its error. */
export async function awaited(sim: Simulation, promise: Promise<unknown>): Promise<unknown> {
  const settled = Promise.allSettled([promise]);
  const nextTurn = () => new Promise<null>((resolve) => setImmediate(resolve, null));
  while ((await Promise.race([settled, nextTurn()])) === null) sim.run(10);
  const [end] = await settled;
  return end.status === "fulfilled" ? end.value : end.reason;
}
