/**
 * Command levels. The level is part of the replicated state and determines which commands a cluster
 * accepts and what they do. A release adds at most one level; 1 to 3 are unused. The leader raises
 * the level once all members support it.
 */

/** Sets and deletes of one key, without a lease and with at most one simple condition. */
export const BASE_LEVEL = 0;
/** Adds history, transactions, leases and accounts. */
export const HISTORY_LEVEL = 4;
/** Adds owners of leases and idempotency keys, and a cluster ID that a restore can replace. */
export const OWNER_LEVEL = 5;
/** The same level adds client sessions. */
export const SESSION_LEVEL = OWNER_LEVEL;
/** The same level adds the names of members. */
export const NAMES_LEVEL = OWNER_LEVEL;
/** The same level adds conditions on the number of keys with a prefix. */
export const COUNT_LEVEL = OWNER_LEVEL;
/** It also adds TTLs for keys, and the operations touch and increment. */
export const TTL_LEVEL = OWNER_LEVEL;
/** It also adds roles. */
export const ROLE_LEVEL = OWNER_LEVEL;
/** It also adds long keys, and requests beyond the default limits. */
export const LARGE_REQUEST_LEVEL = OWNER_LEVEL;
/** It also adds alarms that an operator raises. */
export const ALARM_LEVEL = OWNER_LEVEL;
/** From it on, followers report to the leader whether they have watches. */
export const WATCH_REPORT_LEVEL = OWNER_LEVEL;

/** The highest level that this version can apply. The handshake reports it to other members. */
export const LEVEL_MAX = OWNER_LEVEL;
/** The levels that a cluster can be raised to, in ascending order. */
export const RAISED_LEVELS = [HISTORY_LEVEL, OWNER_LEVEL] as const;
