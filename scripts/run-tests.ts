/**
 * Runs test commands, each with a time limit and a log. See docs/internals/testing.md.
 *
 * - `release` is `npm run test:release`, and `search` is `npm run test:search`.
 * - `ci` is what `.ci/run` runs after `npm test`. The options `--quick-log PATH`,
 *   `--quick-exit-code N` and `--quick-seconds N` pass the result of that command, and
 *   `--quick-commit` the commit at which it started, if the working tree was clean.
 *
 * The last line is `N passed, N failed`. The exit code is 0 only if something passed and nothing
 * failed.
 */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { DURATIONS_FILE, recordDurations } from "./run-tests/durations";
import { Journal } from "./run-tests/journal";
import { tryLock } from "./run-tests/lock";
import { canIsolateNetwork } from "./run-tests/network";
import { CI_SEED, ciSteps, QUICK_TESTS, releaseSteps, searchSteps } from "./run-tests/plans";
import { summarize } from "./run-tests/report";
import { type Result, resultOf } from "./run-tests/result";
import { runSteps } from "./run-tests/run-steps";
import { selectSteps, withPreparations } from "./run-tests/step";
import { identifySettings, identifyTree, isAtCommit } from "./run-tests/working-tree";

const root = join(import.meta.dir, "..");
const RUNS = join(root, ".test-runs");
/** The exit code of a shell after Ctrl-C. */
const INTERRUPTED = 130;

const SCRIPT = Bun.argv[2] === "search" ? "test:search" : "test:release";
const USAGE = `usage: npm run ${SCRIPT} -- [FILTER...] [OPTION]

Runs the steps whose names contain a filter, or all steps. An interrupted run resumes.

  --list              print the names of the steps
  --restart           discard the results of the selected steps first
  --record-durations  write the durations of the passed steps to ${DURATIONS_FILE}
  --help              print this text`;

/** Prints a usage error and exits. */
function exitWithUsage(reason: string): never {
  console.error(`${reason}\n${USAGE}`);
  process.exit(2);
}

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        help: { type: "boolean", short: "h", default: false },
        list: { type: "boolean", default: false },
        restart: { type: "boolean", default: false },
        "record-durations": { type: "boolean", default: false },
        "quick-commit": { type: "string" },
        "quick-seconds": { type: "string" },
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
const canIsolate = canIsolateNetwork();

/** Exits if any other run uses this checkout. Listing and recording do not disturb a run. */
function claimCheckout(): void {
  if (values.list || values["record-durations"]) return;
  const refusal = tryLock(join(RUNS, "run.lock"));
  if (refusal !== null) exitWithUsage(refusal);
}

function planCi() {
  const folder = join(RUNS, "ci");
  if (!values.list) rmSync(folder, { recursive: true, force: true });
  const steps = ciSteps(root, canIsolate);
  return { journal: new Journal(folder, CI_SEED), steps, isSameTree: () => true };
}

function planResumable() {
  const tree = identifyTree(root);
  const freshSeed = 10_000_000 + Math.floor(Math.random() * 2_000_000_000);
  const folder = join(RUNS, tree + identifySettings(process.env));
  const journal = new Journal(folder, freshSeed);
  const steps =
    mode === "search" ? searchSteps(root, journal.seed) : releaseSteps(root, canIsolate);
  return { journal, steps, isSameTree: () => identifyTree(root) === tree };
}

/** Returns the result of the README's test command, if `.ci/run` has passed it in. */
function readQuickResults(): readonly Result[] {
  const log = values["quick-log"];
  if (log === undefined) return [];
  const exit = { code: Number(values["quick-exit-code"]), isTimedOut: false };
  const seconds = Number(values["quick-seconds"] ?? 0);
  return [{ ...resultOf(QUICK_TESTS, exit, readFileSync(log, "utf8")), seconds }];
}

/** Lets a pass of CI count for the release check, if one commit was under test throughout. */
function shareWithRelease(results: readonly Result[]): void {
  const commit = values["quick-commit"];
  if (!commit || !isAtCommit(root, commit)) return;
  const release = planResumable();
  for (const result of results) {
    const step = release.steps.find(({ name }) => name === result.name);
    if (step !== undefined) release.journal.adopt(step, result);
  }
  console.log(`these ${results.length} steps count for the release check of this commit`);
}

if (values.help) {
  console.log(USAGE);
  process.exit(0);
}
if (mode !== "ci" && mode !== "release" && mode !== "search") {
  exitWithUsage("the mode must be ci, release or search");
}
if (mode === "ci" && values["record-durations"]) exitWithUsage("ci records no durations");
claimCheckout();
const { isSameTree, journal, steps } = mode === "ci" ? planCi() : planResumable();
if (mode !== "ci" && values["record-durations"]) {
  const recorded = recordDurations(root, mode, steps, journal);
  console.log(`recorded ${recorded} of ${steps.length} steps in ${DURATIONS_FILE}`);
  process.exit(recorded > 0 ? 0 : 1);
}
const unmatched = filters.find((filter) => selectSteps(steps, [filter]).length === 0);
if (unmatched !== undefined) exitWithUsage(`no step matches ${unmatched}`);
const selected = withPreparations(steps, selectSteps(steps, filters));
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
if (!canIsolate && mode !== "search") {
  console.log("network namespaces are unavailable, so the steps run one at a time");
}
const results = await runSteps(selected, { root, journal, signal, isSameTree, print: console.log });
const allResults = [...readQuickResults(), ...results];
const { isPassed, text } = summarize(allResults, selected.length - results.length);
if (mode === "ci" && isPassed) shareWithRelease(allResults);
console.log(text);
if (signal.aborted) process.exitCode = INTERRUPTED;
else process.exitCode = isPassed ? 0 : 1;
