/** A worker process of a search. It prints one JSON line per seed. */
import { drawScenario } from "../../test/checker/draw-scenario";
import { type HashedAttempt, hashedAttempt } from "./results-hash";
import { withMutant } from "./with-mutant";

export interface Share {
  readonly first: number;
  readonly stride: number;
  readonly last: number;
  readonly mutant: string | undefined;
}

export type SeedResult = HashedAttempt & { readonly seed: number };

/** Returns whether every seed produced a result. */
export function work({ first, last, mutant, stride }: Share): boolean {
  let isComplete = true;
  for (let seed = first; seed <= last; seed += stride) {
    try {
      const tried = withMutant(mutant, (recipe) =>
        hashedAttempt(drawScenario(`${seed}`), { recipe }),
      );
      // Write synchronously, so that a crash loses no results.
      process.stdout.write(`${JSON.stringify({ seed, ...tried })}\n`);
    } catch (error) {
      // This is a bug in the simulator. Continue with the remaining seeds.
      console.error(`\nseed ${seed}:`, error);
      isComplete = false;
    }
  }
  return isComplete;
}
