/** Divides a node's transitions into the runs of its process. */
import type { Transition } from "../../client/index";
import { causeOf, isFromEarlierRelease } from "./causes";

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

/**
 * Whether no record is missing between two runs. An earlier release skips the runs of a later one
 * and reuses their sequence numbers, so after a rollback only the number of the start jumps.
 */
export function isContinuous(run: Run, [next]: Run): boolean {
  const [before, after] = [run[0], next].map((first) => causeOf(first, "started")?.start);
  if (!isStart(next) || run.at(-1)?.seq !== next.seq - 1) return false;
  return before === undefined ? !isFromEarlierRelease(next) : after === before + 1;
}

/** Returns the periods between two runs of which records are missing. */
export const findGaps = (runs: readonly Run[]): readonly { fromMs: number; toMs: number }[] =>
  runs.flatMap((next, at) => {
    const run = runs[at - 1];
    if (run === undefined || isContinuous(run, next)) return [];
    return [{ fromMs: (run.at(-1) ?? run[0]).wall_ms, toMs: next[0].wall_ms }];
  });

/** Returns the peer of a machine such as `link/2`. */
export const peerOf = ({ machine }: Transition): number => Number(machine.split("/")[1]);
