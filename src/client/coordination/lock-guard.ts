/**
 * Detects that the key of a held lock is gone, as when an operator deletes it. Renewals of the
 * lease would still succeed. The guard checks the key, watches it, and checks after each change.
 */

import type { Calls } from "../calls/calls";
import { retryUntilAborted } from "../calls/retry-loop";
import { isDenial } from "../http/error-mapping";
import { jsonRequest } from "../http/requests";
import { pause } from "../http/runtime";
import { watch } from "../keys/watch";
import { isClientError } from "../model/errors";
import { isTxnAnswer } from "../model/responses";
import type { Acquired } from "../model/results";
import type { Lease } from "./renewed-lease";

/** Short work ends before its key is checked at all; the release then detects a deletion. */
const FIRST_CHECK_MS = 100;
const RETRY_MS = 1_000;
const POLL_MS_MAX = 10_000;
/**
 * How many held locks of one program may be watched on connections of their own, because renewals
 * must still get one: Bun has 256, a browser 6. The others need a shared stream. If a proxy blocks
 * that, they are polled every third of their TTL.
 */
const WATCHES_MAX = 32;
const WATCHES_MAX_IN_BROWSER = 2;

interface Guarded extends Acquired {
  readonly lease: Lease;
}

/** Aborts the lease's signal when the key is deleted or access is denied. Stops with the lease. */
export async function guardLock(calls: Calls, held: Guarded): Promise<void> {
  const { runtime } = calls;
  const { key, lease } = held;
  const { signal } = lease;
  await pause(runtime, FIRST_CHECK_MS, signal);
  const guard = async () => {
    while (!signal.aborted) {
      const { revision, succeeded } = await checkKey(calls, held);
      if (succeeded) await untilChanged(calls, held, revision + 1);
      else lease.onKeyDeleted(key);
    }
  };
  const onFailure = (error: unknown) => {
    // In an outage the renewals decide how long the lock can be relied on.
    if (isClientError(error) && isDenial(error)) lease.onDenied(error);
    return RETRY_MS;
  };
  // The retries throw only once the lease has ended.
  await retryUntilAborted(runtime, signal, guard, onFailure).catch(() => {});
}

async function checkKey(calls: Calls, { key, lease, token }: Guarded) {
  const json = { if: [{ key, create_revision: token, lease: lease.id }] };
  const send = jsonRequest({ method: "POST", path: "/v1/txn", json });
  const call = { retryPolicy: "read", confirmsDenial: true, shape: isTxnAnswer, send } as const;
  return (await calls.run(call, { signal: lease.signal })).data;
}

/** Returns when the key should be checked again. */
async function untilChanged(calls: Calls, { key, lease }: Guarded, from: number): Promise<void> {
  const { runtime } = calls;
  const watches = calls.longRequests.lockWatches;
  const mustShare = watches.count >= (runtime.pageOrigin ? WATCHES_MAX_IN_BROWSER : WATCHES_MAX);
  if (!mustShare) watches.count++;
  try {
    for await (const _ of watch(calls, { key, from, mustShare, signal: lease.signal })) return;
  } catch (error) {
    const isPolled = mustShare && isClientError(error, "invalid_request");
    const pollMs = Math.min(lease.ttlMs / 3, POLL_MS_MAX);
    // The next check reports a denial, and finds a revision that is not compacted.
    await pause(runtime, isPolled ? pollMs : runtime.random() * RETRY_MS, lease.signal);
  } finally {
    if (!mustShare) watches.count--;
  }
}
