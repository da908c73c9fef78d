/** Runs steps one after another, so that tests of real processes have the machine to themselves. */
import { delimiter, join } from "node:path";
import type { Journal } from "./journal";
import { runInGroup } from "./process-group";
import { formatResult } from "./report";
import { type Result, resultOf } from "./result";
import type { Step } from "./step";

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
    // With this variable, the golden traces are rewritten and cannot differ.
    UPDATE_TRACES: undefined,
  };
  const { command, timeoutMs } = step;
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
  const command = step.command.join(" ").replace(/^bun /, "npx bun ");
  print(`  replay: TEST_SEED=${journal.seed} ${command}`);
}

/**
 * Returns the results of the steps that have finished, in this run or in an earlier one. A step
 * with a result never runs again, and a failure does not stop the steps after it.
 */
export async function runSteps(steps: readonly Step[], options: RunOptions): Promise<Result[]> {
  const { isSameTree, journal, print, signal } = options;
  const results: Result[] = [];
  for (const [index, step] of steps.entries()) {
    if (signal.aborted) break;
    const earlier = journal.resultOf(step);
    print(`[${index + 1}/${steps.length}] ${step.name}`);
    const result = earlier ?? (await runStep(step, options));
    if (result === null) break;
    const hasTreeChanged = earlier === null && !isSameTree();
    if (result.failure !== null || !hasTreeChanged) {
      journal.record(step, result);
      results.push(result);
      print(`  ${formatResult(result)}${earlier === null ? "" : ", in an earlier run"}`);
      if (result.failure !== null) printFailure(step, earlier !== null, options);
    }
    if (hasTreeChanged) {
      print("  stopping, because the working tree has changed during the run");
      break;
    }
  }
  return results;
}
