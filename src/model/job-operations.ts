/**
 * The four operations of a transaction that change a job queue. `queue/keys.ts` describes what they
 * write, and `store/kv/queue/job-applier.ts` applies them.
 *
 *                    addJob            claimJobs            endJob
 *     (no job)   ------------->  ready  --------->  active  -------->  completed, or dead
 *                               delayed <-----------------------'
 *
 * `changeJob` cancels or reschedules a job. Each operation returns 0 if it was skipped, and
 * otherwise one more than the number of keys that it changed.
 */
import type { Key, Revision, Value } from "./types";

/** Skips its job if the queue has one with this ID. */
export interface AddJob {
  readonly op: "addJob";
  readonly queue: Key;
  readonly id: Key;
  /** False if the node has generated the ID, so that the result reveals nothing. */
  readonly hasOwnId: boolean;
  readonly value: Value;
  readonly delayMs: number;
  readonly priority: number;
  /** How long the ID is refused to later adds with `once`, or 0. A kept job ends a default. */
  readonly onceMs: number | "default";
  /** Whether it cancels the job with this ID first. */
  readonly replaces: boolean;
}

/**
 * Claims the first due jobs until the worker holds `max`. It takes none while the queue is paused,
 * or while the worker holds a claim that it does not know. A repeat is therefore harmless.
 */
export interface ClaimJobs {
  readonly op: "claimJobs";
  readonly queue: Key;
  readonly worker: Key;
  readonly max: number;
  /** The worker knows its claims up to this revision. */
  readonly after: number;
  /** Whether it may take one *suspect*: a job that may have killed its last worker. */
  readonly takesSuspect: boolean;
  /** Writes the worker's key with this TTL, together with a claim. With 0, the key must exist. */
  readonly ttlMs: number;
}

/** A claim of no job only restarts the TTL of its worker's key, if that exists. */
export const isRenewal = ({ max, ttlMs }: ClaimJobs): boolean => max === 0 && ttlMs > 0;

/** They are stored by index, so only append. `suspect` is a failure that marks the job. */
export const JOB_OUTCOMES = [
  "completed",
  "failed",
  "suspect",
  "postponed",
  "released",
  "dead",
] as const;
export type JobOutcome = (typeof JOB_OUTCOMES)[number];

/** Ends the claim with this token. Its worker must be alive, or with `isOrphan` dead. */
export interface EndJob {
  readonly op: "endJob";
  readonly queue: Key;
  readonly id: Key;
  readonly worker: Key;
  readonly token: number;
  readonly isOrphan: boolean;
  readonly outcome: JobOutcome;
  /** The delay of a job that waits again, or how long a completed one is kept. */
  readonly durationMs: number;
  /** A JSON object with the result or the error. The record adds the attempts and the time. */
  readonly details: Value | null;
}

/** They are stored by index, so only append. */
export const STATE_CONDITIONS = ["any", "waiting", "dead"] as const;

/** Cancels a job, or gives a waiting or dead one a new delay. */
export interface ChangeJob {
  readonly op: "changeJob";
  readonly queue: Key;
  readonly id: Key;
  /** null cancels the job. */
  readonly delayMs: number | null;
  /** The revision at which the job must have been added, or 0 for any. */
  readonly ifRevision: number;
  readonly ifState: (typeof STATE_CONDITIONS)[number];
}

export type JobOperation = AddJob | ClaimJobs | EndJob | ChangeJob;

/**
 * What the receiving node adds to a transaction with job operations. It is not part of the
 * fingerprint, because a retry can reach another node at another time.
 */
export interface JobContext {
  /** Positions and records use the wall time, because the cluster time stands still in outages. */
  readonly wallMs: number;
  /** False after the quota has refused the transaction with its notes. */
  readonly writesNotes: boolean;
  /**
   * No index leads from a job's ID to its state key, and an entry must not search for it. So the
   * node names the key, or null, for each of `TxnSummary.jobLookups`, as it was at `revision`.
   */
  readonly stateKeys: readonly (Key | null)[];
  readonly revision: Revision;
}

/** Whether the operation needs the state key of its job. */
export const needsLookup = (operation: JobOperation): operation is AddJob | ChangeJob =>
  operation.op === "changeJob" || (operation.op === "addJob" && operation.replaces);

/** Whether the operation can only delete keys. */
export const onlyDeletesJob = (operation: JobOperation): boolean =>
  operation.op === "changeJob"
    ? operation.delayMs === null
    : operation.op === "endJob" && operation.outcome === "completed" && operation.details === null;

/** The longest delay, backoff and retention: 100 years. */
export const DELAY_MS_MAX = 100 * 365 * 86_400_000;
/** The most jobs in one request of the TypeScript client: to add, or to end. */
export const JOBS_PER_REQUEST_MAX = 128;

// The following values determine the effect of an entry, so they change only with a new level.

export const ONCE_MS_DEFAULT = 86_400_000;
/** The most claims of one worker. */
export const JOBS_HELD_MAX = 65_536;
/** One `claimJobs` stops at this many jobs, or before their values exceed this size. */
export const JOBS_CLAIMED_MAX = 128;
export const JOB_BYTES_CLAIMED_MAX = 2 * 1024 * 1024;
/** It moves at most this many due jobs with a priority to `ready`. */
export const JOBS_PROMOTED_MAX = 1_000;
/** It stops after this many keys that it cannot claim. */
export const JOBS_SKIPPED_MAX = 1_000;
