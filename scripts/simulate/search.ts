/** Runs many seeds with one process per core, prints a summary and shrinks failures. */

import { availableParallelism } from "node:os";
import { join } from "node:path";
import { attempt } from "../../test/checker/attempt";
import { drawScenario } from "../../test/checker/draw-scenario";
import { EXEMPTIONS, skipsLiveness } from "../../test/checker/exemptions";
import { markNames } from "../../test/checker/marks";
import { writeScenario } from "../../test/checker/scenario-file";
import { shrink } from "../../test/checker/shrink";
import { withMutant } from "./with-mutant";
import type { SeedResult, Share } from "./worker";

export interface SeedRange {
  readonly from: number;
  readonly seeds: number;
  readonly mutant: string | undefined;
}

export interface SearchOptions extends SeedRange {
  /** Maximum number of attempts to shrink one failure. With 0, no scenario is saved. */
  readonly shrinkAttemptsMax: number;
}

export interface SeedResults {
  /** Ordered by seed. */
  readonly results: readonly SeedResult[];
  /** Whether every seed has a result and every worker exited normally. */
  readonly isComplete: boolean;
}

export const SIMULATOR: string = join(import.meta.dir, "../simulate.ts");
export const FROM_SOURCE: readonly string[] = [process.execPath, SIMULATOR];

/** Failures beyond these are only listed. */
const SHRUNK_MAX = 3;
/** With fewer seeds, a coverage mark can be missed by chance. */
const COVERAGE_SEEDS_MIN = 2000;
const BAR_WIDTH = 40;

/** Returns whether the search passed. */
export async function search(options: SearchOptions): Promise<boolean> {
  const { seeds, shrinkAttemptsMax } = options;
  const startMs = performance.now();
  const { isComplete, results } = await runSeeds(FROM_SOURCE, options);
  summarize(results, (performance.now() - startMs) / 1000);
  const failures = results.filter(({ violation }) => violation !== null);
  // Shrinking takes minutes, and covers only the first failures.
  for (const { seed, violation } of failures) console.log(`seed ${seed}: ${violation?.invariant}`);
  const reported = shrinkAttemptsMax === 0 ? failures : failures.slice(0, SHRUNK_MAX);
  for (const failure of reported) reportFailure(failure, options);
  const missed = results.length < COVERAGE_SEEDS_MIN ? [] : findUnreachedMarks(results);
  if (missed.length > 0) console.log(`never reached: ${missed.join("; ")}`);
  if (!isComplete)
    console.log(`only ${results.length} of ${seeds} seeds completed; see the errors above`);
  return isComplete && failures.length === 0 && missed.length === 0;
}

/** Runs the seeds on all cores. `command` starts the simulator. */
export async function runSeeds(command: readonly string[], range: SeedRange): Promise<SeedResults> {
  const results: SeedResult[] = [];
  const onResult = (one: SeedResult) => {
    results.push(one);
    drawBar(results.length, range.seeds, results.filter(({ violation }) => violation).length);
  };
  const codes = await Promise.all(startWorkers(command, range, onResult));
  process.stderr.write("\n");
  results.sort((a, b) => a.seed - b.seed);
  const isComplete = results.length === range.seeds && codes.every((code) => code === 0);
  return { results, isComplete };
}

function startWorkers(
  command: readonly string[],
  { from, mutant, seeds }: SeedRange,
  onResult: (result: SeedResult) => void,
) {
  const workers = Math.min(seeds, availableParallelism());
  const last = from + seeds - 1;
  return Array.from({ length: workers }, async (_, workerIndex) => {
    const share: Share = { first: from + workerIndex, stride: workers, last, mutant };
    const worker = Bun.spawn([...command, "--worker", JSON.stringify(share)], {
      stdout: "pipe",
      stderr: "inherit",
    });
    let rest = "";
    const decoder = new TextDecoder();
    for await (const chunk of worker.stdout) {
      const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) onResult(JSON.parse(line) as SeedResult);
    }
    return worker.exited;
  });
}

function drawBar(done: number, all: number, failed: number): void {
  if (!process.stderr.isTTY && done < all) return;
  const filled = Math.round((BAR_WIDTH * done) / all);
  const bar = "█".repeat(filled).padEnd(BAR_WIDTH, "░");
  process.stderr.write(`\r${bar} ${done}/${all} seeds, ${failed} failed`);
}

function summarize(results: readonly SeedResult[], elapsedS: number): void {
  const events = results.reduce((sum, one) => sum + one.events, 0);
  const rate = Math.round(events / elapsedS);
  console.log(`${results.length} seeds, ${events} events in ${elapsedS.toFixed(1)} s, ${rate}/s`);
  console.log(`actions:  ${formatCounts(results.map(({ done }) => done))}`);
  console.log(`outcomes: ${formatCounts(results.map(({ ends }) => ends))}`);
  const reached = markNames.map((name) => {
    const runs = results.filter(({ marks }) => marks.includes(name)).length;
    return `${name} ${runs}`;
  });
  console.log(`coverage: ${reached.join(", ")}`);
  const runsWith = (name: string) => results.filter((one) => one.exemptions.includes(name)).length;
  const used = Object.keys(EXEMPTIONS).map((name) => `${name} ${runsWith(name)}`);
  console.log(`exemptions: ${used.join(", ")}`);
  const skipped = results.filter(({ exemptions }) => skipsLiveness(exemptions)).length;
  const percent = ((100 * skipped) / Math.max(1, results.length)).toFixed(1);
  console.log(`liveness skipped: ${skipped} of ${results.length} runs (${percent}%)`);
}

function formatCounts(maps: readonly Readonly<Record<string, number>>[]): string {
  const sums = new Map<string, number>();
  for (const map of maps) {
    for (const [name, count] of Object.entries(map)) sums.set(name, (sums.get(name) ?? 0) + count);
  }
  return [...sums]
    .sort(([, a], [, b]) => b - a)
    .map(([name, count]) => `${name} ${count}`)
    .join(", ");
}

const findUnreachedMarks = (results: readonly SeedResult[]): readonly string[] =>
  markNames.filter((name) => !results.some(({ marks }) => marks.includes(name)));

/** Shrinks a failure, saves it and prints the commands to replay it. */
function reportFailure({ seed, violation, atMs }: SeedResult, options: SearchOptions): void {
  const { mutant, shrinkAttemptsMax } = options;
  if (violation === null) return;
  const { invariant, detail } = violation;
  const option = mutant ? ` --mutant ${mutant}` : "";
  console.log(`\nseed ${seed} at ${atMs} ms: ${invariant}: ${detail}`);
  console.log(`  replay: npm run simulate -- --seed ${seed}${option}`);
  if (shrinkAttemptsMax === 0) return;
  const drawn = drawScenario(`${seed}`);
  const fails = (scenario: typeof drawn) =>
    withMutant(mutant, (recipe) => attempt(scenario, { recipe })).violation?.invariant ===
    invariant;
  const scenario = shrink({ scenario: drawn, atMs }, fails, shrinkAttemptsMax);
  const path = writeScenario([mutant?.toLowerCase(), `seed-${seed}`].filter(Boolean).join("-"), {
    // Omit the stack trace, which contains local paths.
    story: detail.split("\n", 1)[0] ?? detail,
    invariant,
    mutant: mutant ?? null,
    scenario,
  });
  console.log(
    `  shrunk from ${drawn.actions.length} to ${scenario.actions.length} actions: ${path}`,
  );
  console.log(`  replay: npm run simulate -- --scenario ${path}${option}`);
}
