/** Derives the result of a step from its exit code and its output. */
import { stripVTControlCharacters } from "node:util";
import type { Exit } from "./process-group";
import type { Step } from "./step";

export interface Result {
  readonly name: string;
  readonly passed: number;
  /** At least 1 if the step failed in any way. */
  readonly failed: number;
  readonly skipped: number;
  /** Why the step failed, or null. */
  readonly failure: string | null;
  /** The reasons that `test/support/requirements.ts` printed. */
  readonly skipReasons: readonly string[];
  /** How long the step ran. Absent if the runner did not measure it. */
  readonly seconds?: number;
  /** The coverage marks that no seed reached. Absent unless the step is a search of seeds. */
  readonly unreachedMarks?: readonly string[];
}

type Counts = Pick<Result, "passed" | "failed" | "skipped">;

const NO_TESTS: Counts = { passed: 0, failed: 0, skipped: 0 };

/** Reads the last summary of `bun test`, because a test can print that of another run. */
function readCounts(output: string): Counts | null {
  const summary = [...output.matchAll(/^ *\d+ pass\n(?:.*\n){1,8}?Ran \d+ tests? across/gm)].at(-1);
  if (summary === undefined) return null;
  const count = (word: string) => Number(new RegExp(`(\\d+) ${word}\n`).exec(summary[0])?.[1] ?? 0);
  return { passed: count("pass"), failed: count("fail"), skipped: count("skip") + count("todo") };
}

/** Reads the line in which a search prints how many seeds reached each coverage mark. */
function readCoverage(output: string): Pick<Result, "unreachedMarks"> {
  const line = /^coverage: (.+)/m.exec(output)?.[1];
  if (line === undefined) return {};
  const marks = line.split(/(?<= \d+), /);
  return { unreachedMarks: marks.flatMap((mark) => /.+(?= 0$)/.exec(mark) ?? []) };
}

function findFailure({ kind }: Step, exit: Exit, counts: Counts | null): string | null {
  if (exit.isTimedOut) return "it timed out";
  if (counts !== null && counts.failed > 0) return "a test failed";
  if (exit.code !== 0) return `it exited with code ${exit.code}`;
  if (kind === "command") return null;
  if (counts === null) return "it exited without a summary of its tests";
  if (counts.passed + counts.skipped === 0) return "it ran no test";
  return kind === "requiredTests" && counts.skipped > 0 ? "a required test was skipped" : null;
}

/** Returns the result of a step that has exited. */
export function resultOf(step: Step, exit: Exit, rawOutput: string): Result {
  const { kind, name, skipExitCode } = step;
  const output = stripVTControlCharacters(rawOutput);
  const skipReasons = [...new Set(output.match(/(?<=^skipped: ).+/gm))];
  if (exit.code === skipExitCode && skipReasons.length > 0) {
    return { name, ...NO_TESTS, skipped: 1, failure: null, skipReasons };
  }
  const counts = kind === "command" ? null : readCounts(output);
  const failure = findFailure(step, exit, counts);
  const { failed, passed, skipped } = counts ?? { ...NO_TESTS, passed: failure === null ? 1 : 0 };
  return {
    name,
    passed,
    failed: failure === null ? 0 : Math.max(1, failed),
    skipped,
    failure,
    skipReasons,
    ...(kind === "command" && readCoverage(output)),
  };
}

/** Returns the result of an interrupted step if a test had already failed, and null otherwise. */
export function resultOfInterrupted({ name }: Step, rawOutput: string): Result | null {
  const failed = stripVTControlCharacters(rawOutput).match(/^(\(fail\)|✗) /gm)?.length ?? 0;
  if (failed === 0) return null;
  const failure = "a test failed before the step was interrupted";
  return { name, ...NO_TESTS, failed, failure, skipReasons: [] };
}
