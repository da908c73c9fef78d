/** Keeps a call that has several steps, or that runs code of the caller, within its timeout. */
import { afterRunning } from "../http/attempts";
import type { CallOptions, Deadline } from "../http/call";
import { unsentError } from "../http/error-mapping";
import type { Timers } from "../http/runtime";
import { onAbort } from "../http/signals";
import type { ClientError } from "../model/errors";
import { FUNCTION_TURN_MS_MAX, TIMEOUT_MS_MAX, TRY_MS_MIN } from "../model/limits";

/**
 * Returns the time to keep for the last request of a call. A write that is cut off would turn a
 * known failure into an unknown outcome.
 */
export const reservedMsOf = ({ endsAtMs, startedAtMs }: Deadline): number =>
  Math.min(TRY_MS_MIN, (endsAtMs - startedAtMs) / 10);

export const abortedBeforeWrite = (): ClientError =>
  unsentError("aborted", "the call was aborted; nothing was written", true);

export const timedOutBeforeWrite = (cause: string): ClientError =>
  unsentError("timeout", `${cause} did not finish within timeoutMs; nothing was written`, true);

/**
 * Returns the options of the next request of a call, which leave `keptMs` for later ones. Returns
 * null if too little time is left for a write.
 */
export function remainingBounds(
  timers: Timers,
  deadline: Deadline,
  keptMs = 0,
): CallOptions | null {
  const leftMs = deadline.endsAtMs - timers.nowMs();
  if (leftMs < reservedMsOf(deadline)) return null;
  const timeoutMs = Math.max(1, Math.min(leftMs - keptMs, TIMEOUT_MS_MAX));
  return { signal: deadline.signal, timeoutMs };
}

/**
 * Waits for the caller's function, schema or earlier call, and throws if this call is aborted or
 * runs out of time first. Calls `onSlow` once the wait has lasted `FUNCTION_TURN_MS_MAX`.
 */
export function waitForCaller<Result>(
  timers: Timers,
  deadline: Deadline,
  pending: Promise<Result>,
  name: "a schema" | "an earlier call" | "the function",
  onSlow?: () => void,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const fail = (error: unknown) => {
      cancelTimer();
      stopListening();
      reject(error);
    };
    const startTimer = (delayMsMax: number): (() => void) => {
      const delayMs = Math.max(0, Math.min(delayMsMax, deadline.endsAtMs - timers.nowMs()));
      const limitsCaller = true;
      return afterRunning(timers, delayMs, [deadline], onDue, limitsCaller);
    };
    const onDue = () => {
      if (deadline.endsAtMs - timers.nowMs() < 1) return fail(timedOutBeforeWrite(name));
      onSlow?.();
      cancelTimer = startTimer(Number.POSITIVE_INFINITY);
    };
    let cancelTimer = startTimer(FUNCTION_TURN_MS_MAX);
    const stopListening = onAbort(timers, deadline.signal, () => fail(abortedBeforeWrite()));
    pending.then((result) => {
      cancelTimer();
      stopListening();
      resolve(result);
    }, fail);
    if (deadline.signal?.aborted) fail(abortedBeforeWrite());
  });
}
