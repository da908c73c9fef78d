/** Runs steps in their order: side by side if they have lanes, and otherwise alone. */
import { delimiter, join } from "node:path";
import type { Journal } from "./journal";
import { inOwnNetwork } from "./network";
import { runInGroup } from "./process-group";
import { formatResult } from "./report";
import { type Result, resultOf } from "./result";
import { LANES, type Lane, type Step } from "./step";

export interface RunOptions {
  readonly root: string;
  readonly journal: Journal;
  /** Interrupts the run. */
  readonly signal: AbortSignal;
  /** Whether the files under test are still those that the journal belongs to. */
  readonly isSameTree: () => boolean;
  readonly print: (line: string) => void;
}

/** How much of a failed step's log is printed. */
const LOG_LINES_MAX = 200;

/** Returns null if the step was interrupted before anything failed. */
async function runStep(step: Step, options: RunOptions): Promise<Result | null> {
  const { journal, root, signal } = options;
  journal.forget(step);
  const env = {
    ...process.env,
    PATH: [join(root, "node_modules/.bin"), process.env.PATH].join(delimiter),
    TEST_SEED: `${journal.seed}`,
    // Only the commands of the search turn the checks of speed on.
    TEST_TIMING: undefined,
    // With this variable, the golden traces are rewritten and cannot differ.
    UPDATE_TRACES: undefined,
  };
  const { timeoutMs } = step;
  const command = step.hasOwnNetwork ? inOwnNetwork(step.command) : step.command;
  const logPath = journal.logPath(step);
  const startMs = performance.now();
  const exit = await runInGroup(command, { cwd: root, env, logPath, timeoutMs, signal });
  if (signal.aborted && !exit.isTimedOut) return journal.resultOf(step);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  return { ...resultOf(step, exit, journal.readLog(step)), seconds };
}

function printFailure(step: Step, isEarlier: boolean, { journal, print }: RunOptions): void {
  if (!isEarlier) print(journal.readLog(step).split("\n").slice(-LOG_LINES_MAX).join("\n"));
  print(`  log: ${journal.logPath(step)}`);
  const command = step.command.join(" ").replace(/(?<=^| )bun /, "npx bun ");
  print(`  replay: TEST_SEED=${journal.seed} ${command}`);
}

/** Splits the steps wherever they change between running alone and running in lanes. */
function splitIntoStages(steps: readonly Step[]): readonly Step[][] {
  const stages: Step[][] = [];
  for (const step of steps) {
    const stage = stages.at(-1);
    if (step.lanes !== undefined && stage?.[0]?.lanes !== undefined) stage.push(step);
    else stages.push([step]);
  }
  return stages;
}

/** Removes and returns the first waiting step that may run in the lane. */
function takeStep(waiting: Step[], lane: Lane): Step | undefined {
  const index = waiting.findIndex(({ lanes = LANES }) => lanes.includes(lane));
  return index === -1 ? undefined : waiting.splice(index, 1)[0];
}

/**
 * Returns the results of the steps that have finished, in this run or in an earlier one. A step
 * with a result never runs again, and a failure does not stop the steps after it.
 */
export async function runSteps(steps: readonly Step[], options: RunOptions): Promise<Result[]> {
  const { isSameTree, journal, print, signal } = options;
  const results: Result[] = [];
  // A damaged result ends the run here, while no lane has a process that would be left behind.
  const earlierResults = new Map(steps.map((step) => [step, journal.resultOf(step)]));
  let started = 0;
  let hasTreeChanged = false;

  async function runAndRecord(step: Step): Promise<void> {
    const earlier = earlierResults.get(step) ?? null;
    print(`[${++started}/${steps.length}] ${step.name}`);
    const result = earlier ?? (await runStep(step, options));
    if (result === null) return;
    hasTreeChanged ||= earlier === null && !isSameTree();
    if (hasTreeChanged && result.failure === null) return;
    journal.record(step, result);
    results.push(result);
    print(`  ${step.name}: ${formatResult(result)}${earlier ? ", in an earlier run" : ""}`);
    if (result.failure !== null) printFailure(step, earlier !== null, options);
  }

  async function runLane(waiting: Step[], lane: Lane): Promise<void> {
    while (!signal.aborted && !hasTreeChanged) {
      const step = takeStep(waiting, lane);
      if (step === undefined) return;
      await runAndRecord(step);
    }
  }

  for (const stage of splitIntoStages(steps)) {
    await Promise.all(LANES.map((lane) => runLane(stage, lane)));
  }
  if (hasTreeChanged) print("stopped, because the working tree has changed during the run");
  else if (signal.aborted) print("interrupted");
  return results;
}
