/** Polling in real time, for what a test can neither await nor reach with a fake clock. */
import { meters } from "./sleep-meter";
import { EVENT_MS_MAX } from "./timeouts";

export interface UntilOptions {
  /** What the test waits for, for the error message. The default is the source of the probe. */
  readonly what?: string;
  readonly timeoutMs?: number;
  readonly intervalMs?: number;
  /** Whether an error of the probe means "not yet". Otherwise it fails the test at once. */
  readonly retriesErrors?: boolean;
}

type NotYet = false | null | undefined;
type Probe<Result> = () => Promise<Result | NotYet> | Result | NotYet;

/** Returns the first result of `probe` that is not false, null or undefined, or times out. */
export function until<Result>(probe: Probe<Result>, options: UntilOptions = {}): Promise<Result> {
  // The number of polls depends on the machine, so they do not count toward the limit on sleep.
  return meters.exit(() => poll(probe, options));
}

async function poll<Result>(
  probe: Probe<Result>,
  { intervalMs = 1, retriesErrors = false, timeoutMs = EVENT_MS_MAX, what }: UntilOptions,
): Promise<Result> {
  const endMs = performance.now() + timeoutMs;
  for (;;) {
    let cause: unknown;
    try {
      const result = await probe();
      if (result !== false && result !== null && result !== undefined) return result;
    } catch (error) {
      if (!retriesErrors) throw error;
      cause = error;
    }
    if (performance.now() > endMs) {
      const why = cause === undefined ? "" : `: ${cause}`;
      throw new Error(`timed out after ${timeoutMs} ms waiting for ${what ?? probe}${why}`, {
        cause,
      });
    }
    await Bun.sleep(intervalMs);
  }
}
