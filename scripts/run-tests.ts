/**
 * Runs test commands, each with a time limit and a log. See docs/internals/testing.md.
 *
 * - `release [FILTER...] [--restart] [--list]` is `npm run test:release`.
 * - `search`, with the same arguments, is `npm run test:search`.
 * - `ci [FILTER...] [--list]` is what `.ci/run` runs after `npm test`. With `--quick-log PATH` and
 *   `--quick-exit-code N`, the report includes the result of that command.
 *
 * The last line is `N passed, N failed`. The exit code is 0 only if something passed and nothing
 * failed.
 */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Journal } from "./run-tests/journal";
import { tryLock } from "./run-tests/lock";
import { CI_SEED, ciSteps, QUICK_TESTS, releaseSteps, searchSteps } from "./run-tests/plans";
import { summarize } from "./run-tests/report";
import { resultOf } from "./run-tests/result";
import { runSteps } from "./run-tests/run-steps";
import { selectSteps } from "./run-tests/step";
import { identifySettings, identifyTree } from "./run-tests/working-tree";

const root = join(import.meta.dir, "..");
const RUNS = join(root, ".test-runs");
/** The exit code of a shell after Ctrl-C. */
const INTERRUPTED = 130;

/** Prints a usage error and exits. */
function exitWithUsage(reason: string): never {
  const script = Bun.argv[2] === "search" ? "test:search" : "test:release";
  console.error(`${reason}\nusage: npm run ${script} -- [FILTER...] [--restart] [--list]`);
  process.exit(2);
}

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        list: { type: "boolean", default: false },
        restart: { type: "boolean", default: false },
        "quick-log": { type: "string" },
        "quick-exit-code": { type: "string" },
      },
    });
  } catch (error) {
    return exitWithUsage(error instanceof Error ? error.message : String(error));
  }
}

const { positionals, values } = readArguments();
const [mode, ...filters] = positionals;

/** Exits if any other run uses this checkout. Listing the steps does not disturb a run. */
function claimCheckout(): void {
  const refusal = values.list ? null : tryLock(join(RUNS, "run.lock"));
  if (refusal !== null) exitWithUsage(refusal);
}

function planCi() {
  const folder = join(RUNS, "ci");
  if (!values.list) rmSync(folder, { recursive: true, force: true });
  return { journal: new Journal(folder, CI_SEED), steps: ciSteps(root), isSameTree: () => true };
}

function planResumable() {
  const tree = identifyTree(root);
  const freshSeed = 10_000_000 + Math.floor(Math.random() * 2_000_000_000);
  const folder = join(RUNS, tree + identifySettings(process.env));
  const journal = new Journal(folder, freshSeed);
  const steps = mode === "search" ? searchSteps(root, journal.seed) : releaseSteps(root);
  return { journal, steps, isSameTree: () => identifyTree(root) === tree };
}

/** Returns the result of the README's test command, if `.ci/run` has passed it in. */
function readQuickResults() {
  const log = values["quick-log"];
  if (log === undefined) return [];
  const exit = { code: Number(values["quick-exit-code"]), isTimedOut: false };
  return [resultOf(QUICK_TESTS, exit, readFileSync(log, "utf8"))];
}

if (mode !== "ci" && mode !== "release" && mode !== "search") {
  exitWithUsage("the mode must be ci, release or search");
}
claimCheckout();
const { isSameTree, journal, steps } = mode === "ci" ? planCi() : planResumable();
const unmatched = filters.find((filter) => selectSteps(steps, [filter]).length === 0);
if (unmatched !== undefined) exitWithUsage(`no step matches ${unmatched}`);
const selected = selectSteps(steps, filters);
if (values.list) {
  console.log(selected.map(({ name }) => name).join("\n"));
  process.exit(0);
}
if (values.restart) for (const step of selected) journal.forget(step);

const interruption = new AbortController();
for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => interruption.abort());
const { signal } = interruption;

console.log(`running ${selected.length} of ${steps.length} steps with TEST_SEED=${journal.seed}`);
console.log(`logs: ${journal.folder}`);
const results = await runSteps(selected, { root, journal, signal, isSameTree, print: console.log });
const { isPassed, text } = summarize(
  [...readQuickResults(), ...results],
  selected.length - results.length,
);
console.log(text);
if (signal.aborted) process.exitCode = INTERRUPTED;
else process.exitCode = isPassed ? 0 : 1;
