/** A search worker: `bun worker.ts FIRST STRIDE LAST [MUTANT]`. Prints one JSON line per seed. */
import { attempt } from "../../test/checker/attempt";
import { drawScenario } from "../../test/checker/draw-scenario";
import { withMutant } from "./with-mutant";

const [first, stride, last] = process.argv.slice(2, 5).map(Number);
const mutant = process.argv[5];

for (let seed = first ?? 1; seed <= (last ?? 0); seed += stride ?? 1) {
  try {
    const tried = withMutant(mutant, (recipe) => attempt(drawScenario(`${seed}`), { recipe }));
    // Write synchronously, so that a crash loses no results.
    process.stdout.write(`${JSON.stringify({ seed, ...tried })}\n`);
  } catch (error) {
    // This is a bug in the simulator. Continue with the remaining seeds.
    console.error(`\nseed ${seed}:`, error);
    process.exitCode = 1;
  }
}
