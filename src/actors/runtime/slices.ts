import { runSlice, type Sliced } from "../../base/sliced";
import type { Clock } from "./clock";

/**
 * Runs one slice of `work` per event loop turn, and passes its result to `done`. The first slice
 * runs at once, so small work is done before this function returns. Returns a function that cancels
 * the work and runs its `finally` blocks. The work must not call that function itself.
 */
export function runInSlices<Result>(
  clock: Pick<Clock, "defer">,
  sliceUnits: number,
  work: Sliced<Result>,
  done: (result: Result) => void,
): () => void {
  let isOver = false;
  const advance = (): void => {
    if (isOver) return;
    const step = runSlice(work, sliceUnits);
    isOver = step.done === true;
    if (step.done) done(step.value);
    else clock.defer(advance);
  };
  advance();
  return () => {
    if (isOver) return;
    isOver = true;
    const unfinished: Generator<number, unknown, void> = work;
    unfinished.return(undefined);
  };
}
