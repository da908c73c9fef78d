/**
 * `bun run bench:micro` times each stage of a write in isolation.
 *
 * - `--compare REV` alternates with another revision (A B, then B A), each in a new process.
 * - `--rounds 7` sets the number of runs per revision.
 * - `--only log` runs the benchmarks whose name contains this text.
 * - `--quick` runs a smoke test.
 *
 * Both revisions use the working tree's benchmarks, and only `src` differs. A benchmark that cannot
 * run against the other revision is reported and skipped.
 */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { linkPackages, projectRoot, withRevision } from "../revision";
import { compare, comparisonTable, type MicroRun } from "./comparison";
import type { MicroResult } from "./run";

/** The benchmark sources, which both revisions share. */
const MICRO_FOLDER = "bench/micro";
const ROUNDS_DEFAULT = 7;
const TIME_MS = 500;
const QUICK_TIME_MS = 20;

const { values } = parseArgs({
  options: {
    compare: { type: "string" },
    rounds: { type: "string" },
    only: { type: "string", default: "" },
    quick: { type: "boolean", default: false },
  },
});
const rounds = Number(values.rounds ?? (values.quick ? 1 : ROUNDS_DEFAULT));
if (!Number.isSafeInteger(rounds) || rounds < 1) {
  console.error("--rounds must be a positive integer");
  process.exit(2);
}

/** Times everything once, in a new process, against the `src` in `folder`. */
async function runInFolder(folder: string): Promise<readonly MicroResult[]> {
  const timeMs = values.quick ? QUICK_TIME_MS : TIME_MS;
  const command = [process.execPath, "bench/micro/run.ts", `${timeMs}`, values.only];
  const child = Bun.spawn(command, { cwd: folder, stdio: ["ignore", "pipe", "inherit"] });
  const output = await new Response(child.stdout).text();
  if ((await child.exited) !== 0)
    throw new Error(`the benchmarks exited with code ${child.exitCode}`);
  return output
    .split("\n")
    .filter((line) => line !== "")
    .map((line): MicroResult => JSON.parse(line));
}

/** Alternates between the revisions, or runs only the working tree if there is no base. */
async function runAll(baseFolder: string | null): Promise<readonly MicroRun[]> {
  const present = { side: "present", folder: projectRoot } as const;
  const sides = baseFolder === null ? [] : [{ side: "base", folder: baseFolder } as const];
  const runs: MicroRun[] = [];
  for (let round = 1; round <= rounds; round++) {
    const turn = [...sides, present];
    for (const { side, folder } of round % 2 === 0 ? turn.toReversed() : turn) {
      console.error(`round ${round}: ${side}`);
      runs.push({ side, results: await runInFolder(folder) });
    }
  }
  return runs;
}

/** Runs the working tree's benchmarks and packages against another revision's `src`. */
function runWithBase(folder: string): Promise<readonly MicroRun[]> {
  rmSync(join(folder, MICRO_FOLDER), { recursive: true, force: true });
  cpSync(join(projectRoot, MICRO_FOLDER), join(folder, MICRO_FOLDER), { recursive: true });
  linkPackages(folder);
  return runAll(folder);
}

const base = values.compare ?? null;
const runs = base === null ? await runAll(null) : await withRevision(base, runWithBase);
if (runs.every(({ results }) => results.length === 0)) {
  console.error(`no benchmark has "${values.only}" in its name`);
  process.exit(2);
}
console.log(comparisonTable(compare(runs), base));
