/**
 * `npm run simulate` runs seeded cluster simulations and checks all invariants.
 *
 * - `--seed N` replays one run and prints its trace and hash.
 * - `--scenario PATH` replays a scenario file.
 * - `--seeds N [--from K]` runs many seeds on all cores and shrinks failures.
 * - `--compare-native`, with `--seeds`, also runs them as machine code and fails on a difference.
 * - `--shrink N` limits the attempts to shrink each failure. 0 skips shrinking.
 * - `--mutants [--seeds N]` injects each known bug and prints which check caught it.
 * - `--mutant ID` injects one bug, with `--seed`, `--seeds`, `--scenario` or `--mutants`.
 *
 * The exit code is 0 if no invariant was violated or, with `--mutants`, every mutant was caught.
 */
import { parseArgs } from "node:util";
import { mutants } from "../test/checker/mutants";
import { compareNative } from "./simulate/compare-native";
import { printMutants } from "./simulate/mutant-table";
import { replay } from "./simulate/replay";
import { type SeedRange, search } from "./simulate/search";
import { work } from "./simulate/worker";

/** How many seeds a mutant without a script may survive. */
const MUTANT_SEEDS_MAX = 2000;

const { values } = parseArgs({
  options: {
    seed: { type: "string" },
    scenario: { type: "string" },
    seeds: { type: "string" },
    from: { type: "string", default: "1" },
    shrink: { type: "string", default: "400" },
    mutants: { type: "boolean", default: false },
    mutant: { type: "string" },
    "compare-native": { type: "boolean", default: false },
    // A search starts its workers with this option.
    worker: { type: "string" },
  },
});

/** Prints a usage error and exits. */
function exitWithUsage(reason: string): never {
  console.error(
    `${reason}\nusage: npm run simulate -- ` +
      "--seed N | --seeds N [--from K] [--shrink N | --compare-native] | --mutants",
  );
  process.exit(2);
}

function parsePositiveInteger(name: string, text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1)
    exitWithUsage(`--${name} must be a positive integer`);
  return value;
}

const { mutant } = values;
if (mutant !== undefined && !mutants.some(({ id }) => id === mutant)) {
  exitWithUsage(`unknown mutant ${mutant}`);
}

async function main(): Promise<boolean> {
  const { from, mutants: isForMutants, scenario, seed, seeds, worker } = values;
  if (worker !== undefined) return work(JSON.parse(worker));
  if (values["compare-native"] && (isForMutants || scenario !== undefined || seed !== undefined))
    exitWithUsage("--compare-native works only with --seeds");
  if (isForMutants)
    return printMutants(seeds ? parsePositiveInteger("seeds", seeds) : MUTANT_SEEDS_MAX, mutant);
  if (scenario !== undefined) return replay({ scenario }, mutant);
  if (seed !== undefined) return replay({ seed }, mutant);
  if (seeds === undefined) exitWithUsage("nothing to do");
  const range: SeedRange = {
    from: parsePositiveInteger("from", from),
    seeds: parsePositiveInteger("seeds", seeds),
    mutant,
  };
  if (values["compare-native"]) return compareNative(range);
  return search({
    ...range,
    shrinkAttemptsMax: values.shrink === "0" ? 0 : parsePositiveInteger("shrink", values.shrink),
  });
}

process.exitCode = (await main()) ? 0 : 1;
