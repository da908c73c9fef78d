/**
 * `npm run mutate` measures how many mechanical bugs the tests catch. It needs Linux.
 *
 * - `--seed S [--count N]` draws N mutants, 100 by default.
 * - `--only ID,ID` runs the given mutants instead.
 * - `--files REGEX` and `--tests REGEX` narrow the mutated files and the test files.
 * - `--list` prints the mutants without running them.
 * - `--jobs N` runs N test processes at a time.
 * - `--resume DIRECTORY` continues an interrupted run.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { projectRoot, readSources, type Source } from "../test/architecture/source";
import { describeMutant, type Progress, Search } from "./mutate/search";
import { draw, type Mutant, mutantsOf } from "./mutate/sites";
import { testFilesOf } from "./mutate/test-files";
import { runTests } from "./mutate/test-process";
import { createWorkspace, loadProgress, saveProgress } from "./mutate/workspace";
import { tryLock } from "./run-tests/lock";

const MUTATED_FILES = /^src\/(machines|store|actors(?!\/observe)|api\/service)\//;

const { values } = parseArgs({
  options: {
    seed: { type: "string" },
    count: { type: "string", default: "100" },
    only: { type: "string" },
    files: { type: "string", default: "" },
    tests: { type: "string", default: "" },
    list: { type: "boolean", default: false },
    jobs: { type: "string", default: "1" },
    resume: { type: "string" },
  },
});

function exitWithUsage(reason: string): never {
  console.error(`${reason}\nusage: npm run mutate -- --seed S | --only ID,ID | --resume DIRECTORY`);
  process.exit(2);
}

function positiveInteger(name: "count" | "jobs"): number {
  const value = Number(values[name]);
  if (Number.isSafeInteger(value) && value > 0) return value;
  return exitWithUsage(`--${name} must be a positive integer`);
}

function chooseMutants(sources: readonly Source[]): Mutant[] {
  const all = mutantsOf(sources.filter(({ path }) => MUTATED_FILES.test(path)));
  if (values.only !== undefined) {
    const find = (id: string) => all.find((mutant) => mutant.id === id);
    const ids = new Set(values.only.split(","));
    return [...ids].map((id) => find(id) ?? exitWithUsage(`no mutant has the ID ${id}`));
  }
  if (values.seed === undefined) exitWithUsage("nothing to do");
  const eligible = all.filter(({ path }) => new RegExp(values.files).test(path));
  if (eligible.length === 0) exitWithUsage("--files matches no mutated file");
  const drawn = draw(eligible, values.seed, positiveInteger("count"));
  console.log(`Seed ${values.seed} draws ${drawn.length} of ${eligible.length} mutants.`);
  return drawn;
}

/** Prepares a new run and returns its workspace. */
function prepare(): string {
  const sources = readSources(["src", "test", "scripts"]);
  const mutants = chooseMutants(sources);
  if (values.list) {
    for (const mutant of mutants) console.log(describeMutant(mutant));
    process.exit(0);
  }
  const timings = JSON.parse(readFileSync(join(projectRoot, "test/timings.json"), "utf8"));
  const paths = [...new Set(mutants.map(({ path }) => path))];
  const pending = testFilesOf(sources, paths, timings.files).filter(({ path }) =>
    new RegExp(values.tests).test(path),
  );
  if (pending.length === 0) exitWithUsage("no selected test file loads a mutated file");
  const root = createWorkspace(mutants);
  saveProgress(root, { mutants, pending, finished: {}, caughtBy: {}, unnoticed: {} });
  return root;
}

function report({ mutants, caughtBy, unnoticed }: Progress): void {
  const survivors = mutants.filter(({ id }) => !(id in caughtBy));
  for (const mutant of survivors) {
    console.log(`survived ${describeMutant(mutant)}`);
    console.log(`  took effect in ${unnoticed[mutant.id] ?? 0} tests`);
  }
  const caught = mutants.length - survivors.length;
  const percent = Math.round((100 * caught) / mutants.length);
  console.log(`The tests caught ${caught} of ${mutants.length} mutants (${percent}%).`);
  if (survivors.length === 0) return;
  console.log(`Rerun the survivors with --only ${survivors.map(({ id }) => id).join(",")}`);
}

if (!existsSync("/proc/self/schedstat")) exitWithUsage("the command needs Linux's /proc");
const jobs = positiveInteger("jobs");
const root = values.resume ?? prepare();
// The directory is deleted at the end, so it must be one that this command has created.
if (!basename(root).startsWith("balsa-mutate-")) exitWithUsage(`${root} is not a saved run`);
const progress = loadProgress(root);
const refusal = tryLock(join(root, "run.lock"));
if (refusal !== null) exitWithUsage(refusal);
console.log(`${progress.pending.length} test files to run. To continue later: --resume ${root}`);
await new Search(progress, {
  run: (request) => runTests(root, request),
  print: console.log,
  save: () => saveProgress(root, progress),
}).run(jobs);
report(progress);
rmSync(root, { recursive: true });
