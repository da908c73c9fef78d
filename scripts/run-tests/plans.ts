/** The steps of CI, of the release check and of the search. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { longestFirst, readDurations } from "./durations";
import { placeFile } from "./lanes";
import type { Step } from "./step";
import { bunTestArguments, KUBERNETES } from "./test-files";
import { listFiles } from "./working-tree";

/** The seed of CI's randomized tests. `.ci/run` sets the same one for `npm test`. */
export const CI_SEED = 1;

/** Time limits only stop a step that hangs. A busy machine must stay far below them. */
const TIMEOUT_MS = 30 * 60_000;
const GUARANTEE_TIMEOUT_MS = 10 * 60_000;

/** Fresh seeds run in batches, so that an interruption loses only one batch. */
const SEED_BATCHES = 10;
const SEEDS_PER_BATCH = 100;
/** Further fresh seeds, which run both from source and as machine code. */
const COMPARED_SEEDS = 200;

/** This test needs the native binary. */
const MIXED_KINDS = "test/cluster/faults/mixed-kinds.test.ts";
/** What runs on the native binary besides the tests of the guarantees. */
const NATIVE_TESTS = [
  MIXED_KINDS,
  "test/cluster/faults/malformed-input.test.ts",
  "test/cluster/faults/dev-cluster.test.ts",
  "test/cluster/faults/s3-backups.test.ts",
  "test/cluster/install/binary.test.ts",
];

/** Every assertion of these depends on speed, so only the search runs them. */
export const TIMING_ONLY: readonly string[] = [
  "test/cluster/faults/client-recovery.test.ts",
  "test/cluster/faults/large-transactions.test.ts",
  "test/cluster/faults/snapshot-latency.test.ts",
];
/** A test file that imports this module has checks of speed besides its others. */
const TIMING_IMPORT = /\/harness\/timing";$/m;

/** The ending of the files that `npm run test:sweep` runs. */
const SLOW_TEST = ".slow.test.ts";
/** The file names that `bun test` runs. */
const TEST_FILE = /[._](test|spec)\.[cm]?[jt]sx?$/;

const npmScript = (name: string, script: string, kind: Step["kind"]): Step => ({
  name,
  command: ["npm", "run", script],
  kind,
  timeoutMs: TIMEOUT_MS,
});

export const QUICK_TESTS = npmScript("quick", "test", "tests");
const CHECKS = npmScript("check", "check", "command");
const SWEEP_TESTS = npmScript("sweep", "test:sweep", "requiredTests");
const KUBERNETES_TESTS = { ...npmScript(KUBERNETES, "test:kubernetes", "tests"), skipExitCode: 2 };

const PREVIOUS_PACKAGES: Step = {
  name: "previous-packages",
  command: ["bun", "test/cluster/harness/install-previous-release.ts"],
  kind: "command",
  timeoutMs: TIMEOUT_MS,
  isPreparation: true,
  skipExitCode: 2,
};

const testFile = (path: string): Step => ({
  name: path,
  command: ["bun", ...bunTestArguments([path])],
  kind: "tests",
  timeoutMs: TIMEOUT_MS,
});

/** Returns the path of the first test that each numbered row of docs/internals/testing.md names. */
export function guaranteeTests(page: string): readonly string[] {
  const rows = page.split("\n").filter((line) => /^\|\s*\d+\s*\|/.test(line));
  if (rows.length === 0) throw new Error("docs/internals/testing.md has no numbered guarantees");
  return rows.map((row) => {
    const name = /\|\s*`([\w-]+)`[^|]*\|\s*$/.exec(row)?.[1];
    if (name === undefined) throw new Error(`this guarantee names no test: ${row}`);
    return `test/cluster/faults/${name}.test.ts`;
  });
}

const readGuaranteeTests = (root: string): readonly string[] => [
  ...new Set(guaranteeTests(readFileSync(join(root, "docs/internals/testing.md"), "utf8"))),
];

/** Returns the steps of test files, in the order in which they start. */
function fileSteps(root: string, paths: readonly string[], canIsolate: boolean): readonly Step[] {
  const steps = paths.map((path) => ({ ...testFile(path), ...placeFile(path, canIsolate) }));
  return longestFirst(steps, readDurations(root).release);
}

/** Returns what CI runs after `npm test`. */
export function ciSteps(root: string, canIsolate: boolean): readonly Step[] {
  const guarantees = fileSteps(root, readGuaranteeTests(root), canIsolate).map(
    (step): Step => ({ ...step, kind: "requiredTests", timeoutMs: GUARANTEE_TIMEOUT_MS }),
  );
  return [CHECKS, SWEEP_TESTS, ...guarantees];
}

/**
 * Returns the test files that get a step of their own: all that no other step runs. A new file is
 * therefore part of the release check wherever it is.
 */
function separateTestFiles(root: string): readonly string[] {
  const { test } = Bun.TOML.parse(readFileSync(join(root, "bunfig.toml"), "utf8")) as {
    test: { root: string; pathIgnorePatterns: readonly string[] };
  };
  const isIgnored = (path: string) =>
    test.pathIgnorePatterns.some((pattern) => new Bun.Glob(pattern).match(path));
  return listFiles(root).filter((path) => {
    const isIn = (folder: string) => path.startsWith(`${folder}/`);
    if (!TEST_FILE.test(path) || !existsSync(join(root, path))) return false;
    if (path.endsWith(SLOW_TEST) || isIn(KUBERNETES) || path === MIXED_KINDS) return false;
    return !isIn(test.root) || isIgnored(path);
  });
}

/** Shrinking a failure would write a scenario into the tree, which ends the run. */
function seedBatch(from: number): Step {
  const options = ["--seeds", `${SEEDS_PER_BATCH}`, "--from", `${from}`, "--shrink", "0"];
  return {
    name: `seeds/${from}-${from + SEEDS_PER_BATCH - 1}`,
    command: ["npm", "run", "simulate", "--", ...options],
    kind: "command",
    timeoutMs: 2 * TIMEOUT_MS,
  };
}

/** Each step compiles what it tests. */
function nativeSteps(root: string, from: number): readonly Step[] {
  const files = [...readGuaranteeTests(root), ...NATIVE_TESTS];
  const options = ["--seeds", `${COMPARED_SEEDS}`, "--from", `${from}`, "--compare-native"];
  return [
    {
      name: "native/tests",
      command: ["bun", "scripts/run-tests/on-native.ts", ...files],
      kind: "tests",
      timeoutMs: 4 * TIMEOUT_MS,
    },
    {
      name: `native/seeds/${from}-${from + COMPARED_SEEDS - 1}`,
      command: ["npm", "run", "simulate", "--", ...options],
      kind: "command",
      timeoutMs: 4 * TIMEOUT_MS,
    },
  ];
}

/** Each step runs alone, with the checks of speed that the release check leaves out. */
function timingSteps(root: string): readonly Step[] {
  const isTimed = (path: string) =>
    TIMING_ONLY.includes(path) || TIMING_IMPORT.test(readFileSync(join(root, path), "utf8"));
  return separateTestFiles(root)
    .filter(isTimed)
    .map(testFile)
    .map((step) => ({
      ...step,
      name: `timing/${step.name}`,
      command: ["env", "TEST_TIMING=1", ...step.command],
    }));
}

/** Returns every test of correctness that runs from source. */
export function releaseSteps(root: string, canIsolate: boolean): readonly Step[] {
  const paths = separateTestFiles(root).filter((path) => !TIMING_ONLY.includes(path));
  const files = fileSteps(root, paths, canIsolate);
  return [CHECKS, QUICK_TESTS, SWEEP_TESTS, PREVIOUS_PACKAGES, ...files, KUBERNETES_TESTS];
}

/**
 * Returns simulations that start at `firstSeed`, the tests of the native compiler's output, and the
 * checks of speed.
 */
export function searchSteps(root: string, firstSeed: number): readonly Step[] {
  const seeds = Array.from({ length: SEED_BATCHES }, (_, batch) =>
    seedBatch(firstSeed + batch * SEEDS_PER_BATCH),
  );
  const native = nativeSteps(root, firstSeed + SEED_BATCHES * SEEDS_PER_BATCH);
  return [...seeds, ...native, ...timingSteps(root)];
}
