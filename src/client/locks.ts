/** Locks and elections: one holder at a time, in the order in which they came. */
import type { Acquired } from "./answers";
import type { Attempt, CallOptions } from "./call";
import type { Calls } from "./calls";
import { isClientError } from "./errors";
import { type EventStream, type HearOptions, hearOn } from "./event-stream";
import type { Lease } from "./lease";
import { LOCK_TRY_MS, LOCK_WAIT_MS_MAX } from "./limits";
import { ask } from "./requests";
import type { Leader } from "./responses";
import { isLeaderAnswer, isLockAnswer } from "./responses";
import { type Given, txnBody } from "./txn";
import { decodedItem } from "./values";

export interface LockOptions extends CallOptions {
  /** How long the lock outlives a program that dies; 10 s where absent, at least 2 s. Units: ms. */
  readonly ttlMs?: number | undefined;
  /** How long to wait for it; 0 to try once, for as long as it takes where absent. Units: ms. */
  readonly waitMs?: number | undefined;
  /** What others are told of the holder. */
  readonly value?: Given | undefined;
}

/**
 * Called while the lock is held. `token` is greater than that of every earlier holder; `signal` is
 * aborted when the lock is lost. `key` lasts as long as the lock and has `token` as its
 * `create_revision`, which a transaction can check. `lease.remainingMs()` is the time left
 * before the lock can pass to another holder.
 */
export type Work<Result> = (
  token: number,
  signal: AbortSignal,
  key: string,
  lease: Pick<Lease, "remainingMs" | "ttlMs">,
) => Result | Promise<Result>;

/** Whether another try may help after `error`, though a first one may have been applied. */
export const mayPass = (error: unknown): boolean =>
  isClientError(error) &&
  error.code !== "lock_held" &&
  (error.facts.retryable || error.facts.outcome === "unknown" || error.code === "wrong_cluster");

/** How long after the end of a wait its last request may still be answered. */
const WAIT_MARGIN_MS = 3_000;

/** The timeout of a request that is sent with `leftMs` left to wait. */
export const timeoutOfWait = (leftMs: number): number =>
  leftMs > LOCK_TRY_MS ? LOCK_TRY_MS : leftMs + WAIT_MARGIN_MS;

/**
 * Asks once for a lock, and waits for it. Asked again with the same lease, it finds its place in
 * the queue. **Errors**: `lock_held`, and why the lease was lost.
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
  const ends = signal === undefined ? lease.signal : AbortSignal.any([signal, lease.signal]);
  // With a key its place is kept when the request fails.
  const headers = {
    "content-type": "application/json",
    "idempotency-key": calls.surroundings.drawIdempotencyKey(),
  };
  const body = txnBody({ lease: lease.id, value });
  const endsAtMs = calls.surroundings.nowMs() + waitMs;
  const send = (attempt: Attempt) => {
    const leftMs = Math.max(0, Math.ceil(endsAtMs - calls.surroundings.nowMs()));
    const query = { wait: `${Math.min(leftMs, LOCK_WAIT_MS_MAX)}ms` };
    return ask({ method: "POST", path, query, headers, body })(attempt);
  };
  const call = { repetition: "repeatable", isLong: true, shape: isLockAnswer, send } as const;
  try {
    return (await calls.run(call, { timeoutMs, signal: ends })).data;
  } catch (error) {
    lease.signal.throwIfAborted();
    throw error;
  }
}

/**
 * Tells who leads, at once and whenever that changes, until the signal is aborted. After an outage
 * that `onLost` was told of, the leader is told again.
 */
export async function* leaders(
  calls: Calls,
  path: string,
  { onLost, ...options }: HearOptions,
): AsyncGenerator<Leader | null, void, undefined> {
  let told = "";
  const hear = async function* (stream: EventStream) {
    for await (const { data, event } of stream.events()) {
      if (event === "end") return String(JSON.parse(data).says);
      if (event !== "leader" || data === told) continue;
      const said = calls.readJson(data);
      if (!isLeaderAnswer(said)) return "it says what no node says";
      told = data;
      yield said.leader && decodedItem(said.leader);
    }
    return stream.reason;
  };
  const lose = (reason: string) => {
    if (onLost === undefined) return;
    told = "";
    onLost(reason);
  };
  const requestOf = ({ timeout }: Attempt) => ({ path: `${path}?timeout=${timeout}` });
  yield* hearOn(calls, { ...options, onLost: lose }, { hear, requestOf });
}
