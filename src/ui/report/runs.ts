/** Divides a node's transitions into the runs of its process. */
import type { Transition } from "../../client/index";

/** The transitions from one start of a node to the next, oldest first. */
export type Run = readonly [Transition, ...Transition[]];

export const isStart = ({ from, machine }: Transition): boolean =>
  machine === "recovery" && from === null;

/** A killed node records no such transition. */
export const isExit = ({ machine, to }: Transition): boolean =>
  machine === "recovery" && to === null;

/** Missing records also end a run, because a start may be among them. */
export function splitRuns(transitions: readonly Transition[]): readonly Run[] {
  const runs: [Transition, ...Transition[]][] = [];
  for (const transition of transitions) {
    const run = runs.at(-1);
    const continues = !isStart(transition) && run?.at(-1)?.seq === transition.seq - 1;
    if (continues) run.push(transition);
    else runs.push([transition]);
  }
  return runs;
}

/** Returns the peer of a machine such as `link/2`. */
export const peerOf = ({ machine }: Transition): number => Number(machine.split("/")[1]);
