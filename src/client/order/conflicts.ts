/** Reruns optimistic work that a concurrent write has invalidated. */
import type { CallOptions } from "../http/call";
import { type ClientRuntime, pause } from "../http/runtime";
import {
  CONFLICT_ATTEMPTS_DEFAULT,
  CONFLICT_BACKOFF_MS_MAX,
  CONFLICT_BACKOFF_MS_MIN,
} from "../model/limits";
import type { Access } from "./call-index";
import { abortedBeforeWrite, reservedMsOf } from "./deadlines";
import { FunctionTurn, type MissedCall } from "./function-turn";
import type { Order } from "./order";

export interface ConflictOptions extends CallOptions {
  /**
   * The most runs before the call throws `conflict`. Default: 100. `timeoutMs` limits all runs
   * together.
   */
  readonly maxAttempts?: number | undefined;
}

/**
 * What an attempt returns if it has written nothing and must run again. `cause` is the kind of
 * write that has changed what it read:
 *
 *     cause         costs an attempt   backoff   why
 *     plain write   no                 no        A call misses each earlier write only once.
 *     function      yes                no        That `update` or `transact` has finished.
 *     unknown       yes                yes       Another client may be competing for the keys.
 */
export class Conflict {
  constructor(readonly cause: MissedCall | "unknown") {}
}

/** A conflict that the cluster has reported. */
export const CONFLICT = new Conflict("unknown");

/**
 * Runs `attempt` in its turn until it has no conflict, with exponential backoff and jitter. An
 * error always ends the call, so a write with an unknown outcome is never followed by another one.
 * `accesses` are the keys that are known before the first run.
 */
export async function retryConflicts<Result>(
  order: Order,
  accesses: readonly Access[],
  options: ConflictOptions,
  attempt: (turn: FunctionTurn, isLast: boolean) => Promise<Result | Conflict>,
): Promise<Result> {
  const { runtime } = order.calls;
  const { signal } = options;
  const attemptsMax = options.maxAttempts ?? CONFLICT_ATTEMPTS_DEFAULT;
  const turn = new FunctionTurn(order, options, accesses);
  try {
    while (!signal?.aborted) {
      const isLast = turn.conflicts + 1 >= attemptsMax;
      // A transaction starts at once, so that it names its keys before the next call is made.
      const waited = turn.accesses.length > 0 ? turn.waitForEarlier() : null;
      if (waited !== null) await waited;
      const result = await attempt(turn, isLast);
      if (!(result instanceof Conflict)) return result;
      if (result.cause === "plain write") continue;

      turn.conflicts++;
      const needsBackoff = result.cause === "unknown";
      const delayMs = needsBackoff ? backoffMs(runtime, turn.conflicts) : 0;
      // Another run needs time for its reads and for its commit.
      const latestMs = turn.deadline.endsAtMs - 2 * reservedMsOf(turn.deadline);
      if (isLast || runtime.nowMs() + delayMs >= latestMs) throw turn.conflictError();
      if (needsBackoff) await pause(runtime, delayMs, signal);
    }
    throw abortedBeforeWrite();
  } finally {
    order.leave(turn);
  }
}

function backoffMs(runtime: ClientRuntime, conflicts: number): number {
  const capMs = Math.min(CONFLICT_BACKOFF_MS_MAX, CONFLICT_BACKOFF_MS_MIN * 2 ** (conflicts - 1));
  return capMs * runtime.random();
}
