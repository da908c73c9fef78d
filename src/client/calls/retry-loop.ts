/** The retry loop of work that outlasts a call's timeout, such as a worker or a wait for a lock. */
import { type ClientRuntime, pause } from "../http/runtime";
import { REOPEN_MS_MAX } from "../model/limits";

/** Returns a random delay, so that the clients of a failed node do not all return at once. */
export const reopenDelayMs = (runtime: ClientRuntime): number => runtime.random() * REOPEN_MS_MAX;

/**
 * Repeats `attempt` until it succeeds. `onFailure` returns the delay before the next attempt, or
 * throws to give up. An abort cuts the delay short, and the next failure is thrown. So `attempt`
 * must honor `signal`, and chooses how to report the abort.
 */
export async function retryUntilAborted<Result>(
  runtime: ClientRuntime,
  signal: AbortSignal | undefined,
  attempt: () => Promise<Result>,
  onFailure: (error: unknown) => number,
): Promise<Result> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (signal?.aborted) throw error;
      await pause(runtime, onFailure(error), signal);
    }
  }
}
