/** Every limit of a request, by name. */

/** **Units**: bytes. Bun itself answers 413 to larger bodies. */
export const BODY_BYTES_MAX = 8 * 1024 * 1024;
/** **Units**: bytes of a text's UTF-8, of raw bytes, or of compact JSON. */
export const VALUE_BYTES_MAX = 1024 * 1024;
/** **Units**: bytes of UTF-8. A key has at least one. */
export const KEY_BYTES_MAX = 1024;
/** **Units**: bytes. An idempotency key has at least one. */
export const IDEMPOTENCY_KEY_BYTES_MAX = 128;
/** A longer `detail` of a problem is cut. **Units**: UTF-16 units. */
export const DETAIL_LENGTH_MAX = 2_000;
/** Levels of arrays and objects, so that recursive code does not overflow the stack. */
export const JSON_DEPTH_MAX = 512;

export const TIMEOUT_MS_MIN = 1;
export const TIMEOUT_MS_MAX = 60_000;
export const TIMEOUT_MS_DEFAULT = 5_000;

/** Of a transaction, those of transactions within it included. */
export const TXN_CONDITIONS_MAX = 128;
/** Likewise, of each of its two branches. */
export const TXN_OPERATIONS_MAX = 128;
/** Transactions within transactions, the outermost included. */
export const TXN_DEPTH_MAX = 4;
/** **Units**: bytes of keys and values in a transaction. */
export const TXN_BYTES_MAX = 1.5 * 1024 * 1024;

/** Keys and prefixes of one watch. */
export const WATCH_SPANS_MAX = 128;
/** How often a watch receives a progress notification. */
export const WATCH_PROGRESS_MS = 5_000;
/** How long a client may accept nothing before its watch is closed. */
export const WATCH_STALL_MS = 30_000;
/** Streams of watches that a node serves at a time. */
export const WATCH_STREAMS_MAX = 1_024;
/** A stream's queue that is longer takes nothing more. **Units**: bytes. */
export const WATCH_STREAM_BYTES_MAX = 64 * 1024;

/** **Units**: ms. A shorter time is raised to the first; the second is etcd's. */
export const LEASE_TTL_MS_MIN = 2_000;
export const LEASE_TTL_MS_MAX = 9_000_000_000_000;
/** How long a request may wait for a lock. */
export const LOCK_WAIT_MS_MAX = 600_000;
/** Of a lock's own lease, where its request names none. */
export const LOCK_TTL_MS_DEFAULT = 10_000;
/** Leases on a page: the maximum and the default. */
export const LEASES_ITEMS_MAX = 100;
/** Leases that one request renews. */
export const LEASES_RENEWED_MAX = 1_000;
/** Of the keys that end with a lease, how many it is shown with. */
export const LEASE_KEYS_SHOWN = 100;

/** Items on a page of keys: the maximum and the default. */
export const LIST_ITEMS_MAX = 1_000;
/** Changes on a page of a key's history. */
export const HISTORY_ITEMS_DEFAULT = 100;
/** **Units**: bytes of keys and values on a page of keys, or in the answer to a transaction. */
export const LIST_BYTES_MAX = 4 * 1024 * 1024;
/** A large answer is made in pieces of at least this. **Units**: UTF-16 units. */
export const PIECE_LENGTH = 256 * 1024;
/** A larger body waits for memory, and for a turn of the event loop. **Units**: bytes. */
export const SMALL_BODY_BYTES_MAX = 64 * 1024;

/** Writes in flight on one node. Further ones wait for admission. */
export const WRITES_IN_FLIGHT_MAX = 8_192;
/** Requests that may wait for admission, and how long a small one waits. */
export const ADMISSION_WAITERS_MAX = 32_768;
export const ADMISSION_WAIT_MS_MAX = 800;
/** A node's memory budget for large writes, and separately for large responses. */
export const LARGE_BYTES_MAX = 32 * 1024 * 1024;

export const ACCOUNTS_MAX = 1_000;
/** Prefixes of an account, those to read and those to write each. */
export const ACCOUNT_PREFIXES_MAX = 100;
/** Of all accounts together, because they are one entry of the log. **Units**: bytes. */
export const ACCOUNT_PREFIX_BYTES_MAX = 2 * 1024 * 1024;
/** **Units**: characters. */
export const ACCOUNT_NAME_MAX = 64;
export const PASSWORD_LENGTH_MAX = 1_024;

export const LOG_ITEMS_MAX = 1_000;
export const LOG_ITEMS_DEFAULT = 100;
/** **Units**: bytes of commands on a page of the log. */
export const LOG_BYTES_MAX = 4 * 1024 * 1024;

export const TRANSITIONS_ITEMS_MAX = 1_000;
export const TRANSITIONS_ITEMS_DEFAULT = 100;

/**
 * A connection without traffic is closed after this time. It must be longer than `TIMEOUT_MS_MAX`,
 * because a waiting request sends nothing. **Units**: seconds. Bun allows at most 255.
 */
export const IDLE_TIMEOUT_SECONDS = 90;
/** How long a browser may cache the answer to a preflight. */
export const PREFLIGHT_AGE_SECONDS = 600;
