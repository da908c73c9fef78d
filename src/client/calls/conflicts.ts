/** Reruns optimistic work that a concurrent write has invalidated. */
import type { CallOptions } from "../http/call";
import { unsentError } from "../http/error-mapping";
import { pause } from "../http/runtime";
import {
  CONFLICT_ATTEMPTS_DEFAULT,
  CONFLICT_BACKOFF_MS_MAX,
  CONFLICT_BACKOFF_MS_MIN,
} from "../model/limits";
import type { Calls } from "./calls";

export interface ConflictOptions extends CallOptions {
  /**
   * The most runs before the call throws `conflict`. Default: 100. No run starts after `timeoutMs`,
   * which also limits each request.
   */
  readonly maxAttempts?: number | undefined;
}

/** What an attempt returns if it has written nothing and must run again. */
export const CONFLICT = Symbol("conflict");

/**
 * Runs `attempt` until it has no conflict, with exponential backoff and jitter. An error always
 * ends the call, so a write with an unknown outcome is never followed by another one.
 */
export async function retryConflicts<Result>(
  { limits, runtime }: Calls,
  options: ConflictOptions,
  attempt: () => Promise<Result | typeof CONFLICT>,
): Promise<Result> {
  const { signal } = options;
  const attemptsMax = options.maxAttempts ?? CONFLICT_ATTEMPTS_DEFAULT;
  const endsAtMs = runtime.nowMs() + (options.timeoutMs ?? limits.timeoutMs);
  for (let attempts = 1; !signal?.aborted; attempts++) {
    const result = await attempt();
    if (result !== CONFLICT) return result;
    const capMs = Math.min(CONFLICT_BACKOFF_MS_MAX, CONFLICT_BACKOFF_MS_MIN * 2 ** (attempts - 1));
    const delayMs = capMs * runtime.random();
    if (attempts >= attemptsMax || runtime.nowMs() + delayMs >= endsAtMs) {
      const detail = `concurrent writes changed what was read (attempts: ${attempts})`;
      throw unsentError("conflict", `${detail}; nothing was written`, true);
    }
    await pause(runtime, delayMs, signal);
  }
  throw unsentError("aborted", "the call was aborted; nothing was written", true);
}
