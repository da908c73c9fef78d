/** Bounds the revocation of a lease after a failed or aborted call. */

import type { CallOptions } from "../http/call";
import { type ClientRuntime, pause } from "../http/runtime";

/** How long the call waits for its lease to be revoked, and the timeout of that revocation. */
const WAIT_MS = 500;
const TIMEOUT_MS = 3_000;

/**
 * Runs `revoke`, without blocking the caller during an outage. It never throws: if the revocation
 * fails, the lease expires.
 */
export async function cleanUp(
  runtime: ClientRuntime,
  revoke: (options: CallOptions) => Promise<unknown>,
): Promise<void> {
  const settled = new AbortController();
  const stopWaiting = () => settled.abort();
  revoke({ timeoutMs: TIMEOUT_MS }).then(stopWaiting, stopWaiting);
  await pause(runtime, WAIT_MS, settled.signal);
}
