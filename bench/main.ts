/**
 * `bun run bench` compares Balsa with its alternatives on this machine.
 *
 * - `--only set,get` runs only these scenarios. `--list` prints their names.
 * - `--against REV` compares with another revision of Balsa instead. It needs only `wrk`.
 * - `--rounds 7` sets the number of rounds over which medians are taken.
 * - `--seconds 5` sets the duration of a measurement. The warm-up is twelve times as long.
 * - `--quick` runs one short round as a smoke test.
 * - `--json FILE` writes the results to this file and nowhere else.
 *
 * Without `--json` or `--against`, results go to `bench/results/` and the README's plots and tables
 * are regenerated. `--only` replaces only those scenarios' results. Data is stored under TMPDIR.
 * The exit code is 0 if there was no unexpected failure or election, and 2 if a prerequisite is
 * missing.
 */
import { tmpdir } from "node:os";
import { compareWithRevision, revisionsTable, type SideMeasurement } from "./against-revision";
import { findScenarios } from "./find-scenarios";
import { type BenchFlags, readFlags, USAGE } from "./flags";
import { Lab, type RunSettings, resolveRunSettings } from "./lab";
import { findFileSystemType, machineFacts } from "./machine-facts";
import type { ScenarioResults } from "./measurement";
import { checkDisk, checkRequirements, isOnPath, REQUIREMENTS, WRK } from "./preflight";
import { asJson, latestResults, publish, report } from "./report";
import { installPackages, withRevision } from "./revision";
import type { Scenario } from "./scenario";

/** Prints the reason and exits. */
function exitWithError(reason: string): never {
  console.error(reason);
  process.exit(2);
}

function parseFlagsOrExit(known: readonly Scenario[]): BenchFlags {
  try {
    return readFlags(
      process.argv.slice(2),
      known.map(({ name }) => name),
    );
  } catch (error) {
    return exitWithError(`${error instanceof Error ? error.message : error}\n${USAGE}`);
  }
}

/** Runs `work` in a new lab and records any error as a failure. */
async function inLab(title: string, settings: RunSettings, work: (lab: Lab) => Promise<void>) {
  const lab = new Lab(settings, (line) => console.error(line));
  lab.log(`── ${title}`);
  try {
    await work(lab);
  } catch (error) {
    lab.reportFailure(`${title} failed: ${Bun.inspect(error)}`);
  } finally {
    lab.close();
  }
  allFailures.push(...lab.failures);
  return lab.measurements;
}

async function runScenarios(scenarios: readonly Scenario[]): Promise<void> {
  const results: Record<string, ScenarioResults> = {};
  for (const { name, run, title } of scenarios) {
    const facts = machineFacts(settings);
    const measurements = await inLab(title, settings, run);
    if (measurements.length === 0) continue;
    results[name] = { facts, measurements };
    // Save after each scenario, so that an interrupted run keeps its results.
    if (flags.jsonFile !== null) await Bun.write(flags.jsonFile, asJson(results));
    else await publish({ ...(await latestResults()), ...results }, known);
  }
  console.log(report(results, scenarios));
}

async function measureAgainst(revision: string): Promise<void> {
  let measurements: readonly SideMeasurement[] = [];
  await inLab(`Comparison with ${revision}`, settings, (lab) =>
    withRevision(revision, async (root) => {
      installPackages(root);
      measurements = await compareWithRevision(lab, root);
    }),
  );
  console.log(revisionsTable(measurements, revision));
  if (flags.jsonFile !== null) await Bun.write(flags.jsonFile, JSON.stringify(measurements));
}

const known = await findScenarios();
const flags = parseFlagsOrExit(known);
const wanted = known.filter(({ name }) => flags.only?.includes(name) ?? true);
if (flags.isListing) {
  for (const { name, title } of known) console.log(`${name.padEnd(16)} ${title}`);
  process.exit(0);
}
const requirements = wanted.flatMap((scenario) => scenario.requirements ?? REQUIREMENTS);
const missing = checkRequirements(flags.against === null ? requirements : WRK, isOnPath);
if (missing !== null) exitWithError(missing);
const noDisk = checkDisk(tmpdir(), findFileSystemType(tmpdir()));
if (noDisk !== null) exitWithError(noDisk);
// Exit on signals, so that the exit handlers stop the servers and remove their data.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(130));

const settings = resolveRunSettings(flags);
const allFailures: string[] = [];
if (flags.against === null) await runScenarios(wanted);
else await measureAgainst(flags.against);
for (const failure of allFailures) console.error(`ERROR: ${failure}`);
process.exitCode = allFailures.length === 0 ? 0 : 1;
