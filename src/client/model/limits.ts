/** The limits and default timeouts of the client. */

/** The default timeout of a call, including retries. */
export const TIMEOUT_MS_DEFAULT = 10_000;
/**
 * The maximum timeout of a call. Nodes keep an idempotency key for at least 10 minutes, so every
 * retry within this time is deduplicated.
 */
export const TIMEOUT_MS_MAX = 300_000;
/** The default timeout of one attempt, after which the client tries another endpoint. */
export const TRY_TIMEOUT_MS_DEFAULT = 2_000;
/** The maximum timeout that a node accepts for one request. */
export { TIMEOUT_MS_MAX as SERVER_TIMEOUT_MS_MAX } from "../../model/limits";
/**
 * The node gets a shorter timeout than the attempt, so that its response, which reports the
 * outcome, arrives in time. The margin is a tenth of the attempt, at least this and at most half.
 */
export const MARGIN_MS_MIN = 100;
/**
 * The minimum time needed to start a retry. An attempt that is cut off would turn a known failure
 * into an unknown outcome.
 */
export const TRY_MS_MIN = 300;
/** The maximum backoff after the first failed round of endpoints. It doubles with each round. */
export const BACKOFF_MS_MIN = 50;
export const BACKOFF_MS_MAX = 1_000;
/** A timer that fires this late means that the process was suspended or its event loop blocked. */
export const SUSPENDED_MS_MIN = 500;
/** The time allowed for reading pending responses after a suspension. */
export const RESUME_GRACE_MS = 100;
/** The idle timeout of a stream. Nodes send a heartbeat every 5 s. */
export const STREAM_IDLE_MS_MAX = 15_000;
/** The maximum delay before a broken stream is reopened. */
export const REOPEN_MS_MAX = 500;
/** The retry interval of background work that the cluster has refused. */
export const REFUSED_RETRY_MS = 2_000;
/** The longest single timer. Timers overflow after about 24 days. */
export const TIMER_MS_MAX = 86_400_000;

/** How often `update` and `transact` run before they throw `conflict`. */
export const CONFLICT_ATTEMPTS_DEFAULT = 100;
/** The maximum backoff after a conflict. It doubles with each further conflict of the call. */
export const CONFLICT_BACKOFF_MS_MIN = 10;
export const CONFLICT_BACKOFF_MS_MAX = 1_000;
/** How long a function of `update` or `transact` keeps its place after its first read. */
export const FUNCTION_TURN_MS_MAX = 512;

export { BATCH_OPERATIONS_MAX } from "../../model/limits";
/** The most characters in a batch. Larger bodies wait for a node's memory budget. */
export const BATCH_LENGTH_MAX = 64 * 1024;
/** A call with more characters than this is sent alone. */
export const BATCHED_LENGTH_MAX = 16 * 1024;
/** The most UTF-8 that so many characters can take. A line for many calls may use all of it. */
export const BATCHED_BYTES_MAX = 3 * BATCHED_LENGTH_MAX;
/** A key with more characters than this in a URL is sent in a body. Proxies allow about 8 KiB. */
export const URL_KEY_LENGTH_MAX = 2_048;
/** How long calls are sent alone to an endpoint that did not accept a batch. */
export const BATCH_RECHECK_MS = 30_000;
/** A batch stream is replaced before it has sent this much. nginx limits a body to 1 MiB. */
export const BATCH_STREAM_BYTES_MAX = 1_000_000;
/** The node declines a streamed `get` of a larger value, which then gets a request of its own. */
export const STREAMED_GET_BYTES_MAX = 64 * 1024;
/** How long watches and lock waits go alone to an endpoint that did not accept a shared stream. */
export const STREAMS_RECHECK_MS = 5_000;

/** The requests in flight, beyond which calls wait. Browsers open six connections to a host. */
export const REQUESTS_MAX = 64;
export const REQUESTS_MAX_IN_BROWSER = 3;
/** The calls in flight, beyond which calls wait. A node completes these within one attempt. */
export const CALLS_IN_FLIGHT_MAX = 2_048;
/** The timeout of a health check in the background. It is short, because it delays an exit. */
export const PROBE_TIMEOUT_MS = 1_000;

/** The default TTL of a lease. */
export const LEASE_TTL_MS_DEFAULT = 10_000;
/** How long a renewal waits for others to join its batch. */
export const RENEWAL_BATCH_DELAY_MS = 10;
export { LEASES_RENEWED_MAX } from "../../model/limits";
/**
 * The timeout of one request that waits for a lock. If the node hangs, a free lock stays unused for
 * at most this long, which matches the delay after a holder crashes. It grows on a slow cluster.
 */
export const LOCK_TRY_MS = LEASE_TTL_MS_DEFAULT;
/** The maximum lock wait per request, and the maximum number of keys and prefixes per watch. */
export { LOCK_WAIT_MS_MAX, WATCH_SPANS_MAX } from "../../model/limits";
