/** Runs the terms of one candidate in an election. */
import type { Calls } from "../calls/calls";
import { pause } from "../http/runtime";
import { isClientError } from "../model/errors";
import { failure } from "../model/events";
import { REOPEN_MS_MAX } from "../model/limits";
import { isTransient } from "../streams/event-stream";
import { isRetryableLockError, type LockOptions, type Work } from "./locks";

export interface ElectOptions extends LockOptions {
  /**
   * Campaigns again after the leadership is lost, instead of throwing `lease_not_found`. `work` is
   * called once per term, and never before its previous call has finished.
   */
  readonly rejoin?: boolean | undefined;
}

interface Candidate<Result> {
  readonly name: string;
  readonly work: Work<Result>;
  /** Waits for the leadership, calls its argument, and resigns. */
  readonly runTerm: (work: Work<Result>) => Promise<Result>;
}

/** Returns the result of the first call of `work` that finishes while the candidate leads. */
export async function campaign<Result>(
  calls: Calls,
  { name, runTerm, work }: Candidate<Result>,
  options: ElectOptions,
): Promise<Result> {
  const { rejoin, signal } = options;
  const emit = calls.emitter(options);
  const election = { source: "election", name } as const;
  for (let hasLed = false; ; ) {
    const term = { hasStarted: false, hasOwnError: false, hasLostSignal: false };
    try {
      return await runTerm(async (token, lost, key, lease) => {
        term.hasStarted = hasLed = true;
        emit({ ...election, type: "elected", message: `elected with the token ${token}` });
        try {
          return await work(token, lost, key, lease);
        } catch (error) {
          // Work that is aborted can throw anything, such as the `AbortError` of a timer.
          term.hasLostSignal = lost.aborted;
          term.hasOwnError = !lost.aborted;
          throw error;
        }
      });
    } catch (error) {
      if (signal?.aborted || term.hasOwnError) throw error;
      const isLost = term.hasLostSignal || isClientError(error, "lease_not_found");
      if (term.hasStarted && isLost) emit({ ...election, type: "lost", ...failure(error) });
      // The outage that ended a term usually also fails the next campaign.
      const isOutage = isClientError(error) && (isTransient(error) || isRetryableLockError(error));
      if (!rejoin || !hasLed || !(isLost || isOutage)) throw error;
      if (!term.hasStarted) emit({ ...election, type: "retrying", ...failure(error) });
    }
    await pause(calls.runtime, calls.runtime.random() * REOPEN_MS_MAX, signal);
  }
}
