/** `npm run simulate` runs seeded cluster simulations and checks all invariants. */

import { messageOf } from "../src/base/thrown";
import { drawScenario } from "../test/checker/draw-scenario";
import { mutants } from "../test/checker/mutants";
import type { Scenario } from "../test/checker/scenario";
import { readScenario } from "../test/checker/scenario-file";
import { compareNative } from "./simulate/compare-native";
import { printMutants } from "./simulate/mutant-table";
import { replay } from "./simulate/replay";
import { type SeedRange, search } from "./simulate/search";
import { work } from "./simulate/worker";
import { exitWithUsage, readOptions } from "./usage";

/** How many seeds a mutant without a script may survive. */
const MUTANT_SEEDS_MAX = 2000;

const USAGE = `usage: npm run simulate -- --seed N | --scenario PATH | --seeds N | --mutants

  --seed N          replays one run and prints its trace and hash
  --scenario PATH   replays a scenario file
  --seeds N         runs many seeds on all cores and shrinks failures
  --from N          the first of these seeds (default: 1)
  --shrink N        limits the attempts to shrink each failure; 0 skips it (default: 400)
  --compare-native  with --seeds, also runs them as machine code and fails on a difference
  --mutants         injects each known bug and prints which check caught it, within --seeds
  --mutant ID       injects one bug, with --seed, --seeds, --scenario or --mutants

The exit code is 0 if no invariant was violated or, with --mutants, every mutant was caught.`;

const values = readOptions(USAGE, {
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
});

function readScenarioOrExit(path: string): Scenario {
  try {
    return readScenario(path).scenario;
  } catch (error) {
    return exitWithUsage(`cannot read ${path}: ${messageOf(error)}`, USAGE);
  }
}

function parsePositiveInteger(name: string, text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1)
    exitWithUsage(`--${name} must be a positive integer`, USAGE);
  return value;
}

const { mutant } = values;
if (mutant !== undefined && !mutants.some(({ id }) => id === mutant)) {
  exitWithUsage(`unknown mutant ${mutant}`, USAGE);
}

async function main(): Promise<boolean> {
  const { from, mutants: isForMutants, scenario, seed, seeds, worker } = values;
  if (worker !== undefined) return work(JSON.parse(worker));
  if (values["compare-native"] && (isForMutants || scenario !== undefined || seed !== undefined))
    exitWithUsage("--compare-native works only with --seeds", USAGE);
  if (isForMutants)
    return printMutants(seeds ? parsePositiveInteger("seeds", seeds) : MUTANT_SEEDS_MAX, mutant);
  if (scenario !== undefined) return replay(readScenarioOrExit(scenario), mutant);
  if (seed !== undefined) return replay(drawScenario(seed), mutant);
  if (seeds === undefined) exitWithUsage("nothing to do", USAGE);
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
