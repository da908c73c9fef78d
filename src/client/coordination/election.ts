/**
 * Runs one candidate of an election. In a *term*, it waits for the leadership, calls `work`, and
 * resigns. Usually there is one term. With `rejoin`, another one follows if the lease is lost.
 */
import type { Calls } from "../calls/calls";
import { reopenDelayMs, retryUntilAborted } from "../calls/retry-loop";
import { isClientError } from "../model/errors";
import { failure } from "../model/events";
import { isTransient } from "../streams/event-stream";
import { isRetryableLockError, type LockOptions, type Work } from "./locks";
import type { Lease } from "./renewed-lease";

export interface ElectOptions extends LockOptions {
  /**
   * Campaigns again after the leadership is lost, instead of throwing `lease_not_found`. `work` is
   * called once per term, and never before its previous call has finished.
   * `waitMs` applies to each campaign. The first one still throws if the cluster is unreachable.
   */
  readonly rejoin?: boolean | undefined;
}

/** Like `Work`, with the whole lease. */
export type LeasedWork<Result> = (
  token: number,
  signal: AbortSignal,
  key: string,
  lease: Lease,
) => Result | Promise<Result>;

interface Candidate<Result> {
  readonly name: string;
  readonly work: Work<Result>;
  /** Waits for the leadership, calls its argument, and resigns. */
  readonly runTerm: (work: LeasedWork<Result>) => Promise<Result>;
}

/** Returns the result of the first call of `work` that finishes while the candidate leads. */
export function campaign<Result>(
  calls: Calls,
  { name, runTerm, work }: Candidate<Result>,
  options: ElectOptions,
): Promise<Result> {
  const { rejoin, signal } = options;
  const emit = calls.emitter(options);
  const election = { source: "election", name } as const;
  let hasLed = false;
  /** If `work` throws, the term is `lost` if its signal was aborted, and `failed` otherwise. */
  let term: "waiting" | "leading" | "lost" | "failed" = "waiting";
  const lead: LeasedWork<Result> = async (token, lost, key, lease) => {
    hasLed = true;
    term = "leading";
    emit({ ...election, type: "elected", message: `elected with the token ${token}` });
    try {
      // A listener of the event may have blocked.
      lease.assertKept();
      return await work(token, lost, key, lease);
    } catch (error) {
      // Work that is aborted can throw anything, such as the `AbortError` of a timer.
      term = lost.aborted ? "lost" : "failed";
      throw error;
    }
  };
  const onFailure = (error: unknown) => {
    if (term === "failed") throw error;
    const isLost = term === "lost" || isClientError(error, "lease_not_found");
    if (term !== "waiting" && isLost) emit({ ...election, type: "lost", ...failure(error) });
    // The outage that ended a term usually also fails the next campaign.
    const isOutage = isClientError(error) && (isTransient(error) || isRetryableLockError(error));
    const campaignsAgain = rejoin && hasLed && (isLost || isOutage);
    if (!campaignsAgain) throw error;
    if (term === "waiting") emit({ ...election, type: "retrying", ...failure(error) });
    term = "waiting";
    return reopenDelayMs(calls.runtime);
  };
  return retryUntilAborted(calls.runtime, signal, () => runTerm(lead), onFailure);
}
