/** Reruns optimistic work that a concurrent write has invalidated. */
import type { CallOptions } from "../http/call";
import { pause } from "../http/runtime";
import {
  CONFLICT_ATTEMPTS_DEFAULT,
  CONFLICT_BACKOFF_MS_MAX,
  CONFLICT_BACKOFF_MS_MIN,
} from "../model/limits";
import type { Access } from "./call-index";
import { abortedBeforeWrite, reservedMsOf } from "./deadlines";
import { FunctionTurn } from "./function-turn";
import type { Order } from "./order";

export interface ConflictOptions extends CallOptions {
  /**
   * The most runs before the call throws `conflict`. Default: 100. `timeoutMs` limits all runs
   * together.
   */
  readonly maxAttempts?: number | undefined;
}

/** What an attempt returns if it has written nothing and must run again. */
export const CONFLICT = Symbol("conflict");

/**
 * Runs `attempt` in its turn until it has no conflict, with exponential backoff and jitter. An
 * error always ends the call, so a write with an unknown outcome is never followed by another one.
 * `accesses` are the keys that are known before the first run.
 */
export async function retryConflicts<Result>(
  order: Order,
  accesses: readonly Access[],
  options: ConflictOptions,
  attempt: (turn: FunctionTurn, isLast: boolean) => Promise<Result | typeof CONFLICT>,
): Promise<Result> {
  const { runtime } = order.calls;
  const { signal } = options;
  const attemptsMax = options.maxAttempts ?? CONFLICT_ATTEMPTS_DEFAULT;
  const turn = new FunctionTurn(order, options, accesses);
  try {
    while (!signal?.aborted) {
      const attempts = turn.conflicts + 1;
      // A transaction starts at once, so that it names its keys before the next call is made.
      const waited = turn.accesses.length > 0 ? turn.waitForEarlier() : null;
      if (waited !== null) await waited;
      const result = await attempt(turn, attempts >= attemptsMax);
      if (result !== CONFLICT) return result;
      // Missing this client's own plain write costs no attempt, because each is missed only once.
      if (turn.missed === "plain write") continue;
      turn.conflicts = attempts;
      const capMs = Math.min(
        CONFLICT_BACKOFF_MS_MAX,
        CONFLICT_BACKOFF_MS_MIN * 2 ** (attempts - 1),
      );
      // A missed call of this client has finished, so only other conflicts need a backoff.
      const needsBackoff = turn.missed === null;
      const delayMs = needsBackoff ? capMs * runtime.random() : 0;
      // Another run needs time for its reads and for its commit.
      const latestMs = turn.deadline.endsAtMs - 2 * reservedMsOf(turn.deadline);
      if (attempts >= attemptsMax || runtime.nowMs() + delayMs >= latestMs) {
        throw turn.conflictError();
      }
      if (needsBackoff) await pause(runtime, delayMs, signal);
    }
    throw abortedBeforeWrite();
  } finally {
    order.leave(turn);
  }
}
