/**
 * Detects stalls of the whole machine. A paused VM invalidates measurements and causes spurious
 * elections.
 */

const POLL_INTERVAL_MS = 100;

/** The outcome of some work, and the longest time that this process was not scheduled during it. */
export interface Watched<Result> {
  readonly outcome: PromiseSettledResult<Result>;
  readonly longestPauseMs: number;
}

export async function watched<Result>(work: () => Promise<Result>): Promise<Watched<Result>> {
  let seenMs = performance.now();
  let longestPauseMs = 0;
  const poll = () => {
    const nowMs = performance.now();
    longestPauseMs = Math.max(longestPauseMs, nowMs - seenMs - POLL_INTERVAL_MS);
    seenMs = nowMs;
  };
  const timer = setInterval(poll, POLL_INTERVAL_MS);
  const [outcome] = await Promise.allSettled([work()]);
  clearInterval(timer);
  poll();
  return { outcome, longestPauseMs };
}

/** A longer scheduling delay indicates a stall rather than load. */
export const STANDSTILL_MS = 1_500;
const TRIES_MAX = 4;

/**
 * Runs `work`, and repeats it if the machine stalled. Throws if `work` throws or every attempt
 * stalls.
 */
export async function undisturbed<Result>(
  work: () => Promise<Result>,
  { print, watch = watched }: { readonly print: (line: string) => void; watch?: typeof watched },
): Promise<Result> {
  for (let tries = 1; tries <= TRIES_MAX; tries++) {
    const { longestPauseMs, outcome } = await watch(work);
    if (longestPauseMs < STANDSTILL_MS) {
      if (outcome.status === "rejected") throw outcome.reason;
      return outcome.value;
    }
    print(`the machine stalled for ${Math.round(longestPauseMs)} ms; retrying`);
  }
  throw new Error(`the machine stalled ${TRIES_MAX} times`);
}
