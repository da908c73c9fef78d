/** Locks and elections. Waiters acquire a lock one at a time, in arrival order. */

import type { Attempt, CallOptions } from "./call";
import type { Calls } from "./calls";
import { isClientError } from "./errors";
import { type EventStream, type ReconnectOptions, readWithReconnect } from "./event-stream";
import type { Lease } from "./lease";
import { LOCK_TRY_MS, LOCK_WAIT_MS_MAX } from "./limits";
import { jsonRequest } from "./requests";
import type { Leader } from "./responses";
import { isLeaderAnswer, isLockAnswer } from "./responses";
import type { Acquired } from "./results";
import { type InputValue, txnBody } from "./txn";
import { decodeItem } from "./values";

export interface LockOptions extends CallOptions {
  /** The TTL of the lock's lease, at least 2 s. Default: 10 s. */
  readonly ttlMs?: number | undefined;
  /** How long to wait for the lock. 0 tries once without waiting. Default: no limit. */
  readonly waitMs?: number | undefined;
  /** A value that identifies the holder to other clients. */
  readonly value?: InputValue | undefined;
}

/**
 * The function that runs while the lock is held. `token` is a fencing token, greater than that of
 * every earlier holder. `signal` is aborted when the lock is lost. `key` exists as long as the lock
 * is held and has `token` as its `create_revision`, which a transaction can check.
 * `lease.remainingMs()` is the time left before the lock can pass to another holder.
 */
export type Work<Result> = (
  token: number,
  signal: AbortSignal,
  key: string,
  lease: Pick<Lease, "remainingMs" | "ttlMs">,
) => Result | Promise<Result>;

/** Whether a lock request should be retried after `error`, even if it may have been applied. */
export const isRetryableLockError = (error: unknown): boolean =>
  isClientError(error) &&
  error.code !== "lock_held" &&
  (error.facts.retryable || error.facts.outcome === "unknown" || error.code === "wrong_cluster");

/** The extra time allowed for the last response after the wait has expired. */
const WAIT_MARGIN_MS = 3_000;

/** Returns the request timeout for a wait that has `remainingMs` left. */
export const waitRequestTimeoutMs = (remainingMs: number): number =>
  remainingMs > LOCK_TRY_MS ? LOCK_TRY_MS : remainingMs + WAIT_MARGIN_MS;

/**
 * Requests a lock and waits for it. Calling again with the same lease keeps the queue position.
 * Throws `lock_held`, or the reason why the lease was lost.
 */
export async function acquire(
  calls: Calls,
  { lease, path }: { readonly lease: Lease; readonly path: string },
  {
    signal,
    timeoutMs = LOCK_TRY_MS,
    value = "",
    waitMs,
  }: LockOptions & { readonly waitMs: number },
): Promise<Acquired> {
  const combinedSignal =
    signal === undefined ? lease.signal : AbortSignal.any([signal, lease.signal]);
  // With an idempotency key, the node keeps the queue position when the request fails.
  const headers = {
    "content-type": "application/json",
    "idempotency-key": calls.runtime.drawIdempotencyKey(),
  };
  const body = txnBody({ lease: lease.id, value });
  const endsAtMs = calls.runtime.nowMs() + waitMs;
  const send = (attempt: Attempt) => {
    const remainingMs = Math.max(0, Math.ceil(endsAtMs - calls.runtime.nowMs()));
    const query = { wait: `${Math.min(remainingMs, LOCK_WAIT_MS_MAX)}ms` };
    return jsonRequest({ method: "POST", path, query, headers, body })(attempt);
  };
  const call = { retryPolicy: "repeatable", isLong: true, shape: isLockAnswer, send } as const;
  try {
    return (await calls.run(call, { timeoutMs, signal: combinedSignal })).data;
  } catch (error) {
    lease.signal.throwIfAborted();
    throw error;
  }
}

/**
 * Yields the current leader and each change until the signal is aborted. If `onLost` is set, the
 * current leader is yielded again after each reconnection.
 */
export async function* leaders(
  calls: Calls,
  path: string,
  { onLost, ...options }: ReconnectOptions,
): AsyncGenerator<Leader | null, void, undefined> {
  let lastEvent = "";
  const read = async function* (stream: EventStream) {
    for await (const { data, event } of stream.events()) {
      if (event === "end") return String(JSON.parse(data).says);
      if (event !== "leader" || data === lastEvent) continue;
      const message = calls.readJson(data);
      if (!isLeaderAnswer(message)) return "the stream has an event of an unexpected shape";
      lastEvent = data;
      yield message.leader && decodeItem(message.leader);
    }
    return stream.reason;
  };
  const handleDisconnect = (reason: string) => {
    if (onLost === undefined) return;
    lastEvent = "";
    onLost(reason);
  };
  const buildRequest = ({ timeout }: Attempt) => ({ path: `${path}?timeout=${timeout}` });
  yield* readWithReconnect(calls, { ...options, onLost: handleDisconnect }, { read, buildRequest });
}
