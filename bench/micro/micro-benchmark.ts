/** A benchmark of one small component in isolation. */

export interface MicroBenchmark {
  readonly name: string;
  /** Number of operations per run, used to compute the time per operation. */
  readonly operations: number;
  /** Whether the timed function returns a promise. */
  readonly isAsync?: boolean;
  /** Sets up fresh state, untimed, and returns the function to time. */
  prepare(): () => void | Promise<void>;
}

const kept: { last: unknown } = { last: null };

/** Keeps a result so that the compiler cannot eliminate the work. */
export function keep(result: unknown): void {
  kept.last = result;
}
