/** A lane runs one step at a time. */
export const LANES = [1, 2, 3] as const;
export type Lane = (typeof LANES)[number];

/** One command of a test run. */
export interface Step {
  /** Unique within a run. For a test file, it is the file's path. */
  readonly name: string;
  readonly command: readonly string[];
  /**
   * `tests` must print the summary of `bun test`. So must `requiredTests`, in which a skipped test
   * is a failure. A `command` has only its exit code, and counts as one test.
   */
  readonly kind: "tests" | "requiredTests" | "command";
  readonly timeoutMs: number;
  /** The lanes in which it may run beside another step. Without them, it runs alone. */
  readonly lanes?: readonly Lane[] | undefined;
  /** Runs it in a network namespace, from which it reaches neither other steps nor npm. */
  readonly hasOwnNetwork?: boolean;
  /** Steps with their own network rely on it, so selecting one of them selects it too. */
  readonly isPreparation?: boolean;
  /** The exit code with which the command reports that the machine lacks a requirement. */
  readonly skipExitCode?: number;
}

/** Returns the steps whose name contains one of the filters, or all if there is no filter. */
export const selectSteps = (steps: readonly Step[], filters: readonly string[]): readonly Step[] =>
  steps.filter(({ name }) => filters.length === 0 || filters.some((part) => name.includes(part)));

/** Adds the preparations among `steps` that the selected ones rely on. */
export function withPreparations(steps: readonly Step[], selected: readonly Step[]) {
  const isNeeded = selected.some(({ hasOwnNetwork }) => hasOwnNetwork);
  return steps.filter((step) => selected.includes(step) || (isNeeded && step.isPreparation));
}
