/** The requests on job queues, and their responses. */
import type { Sequence } from "../../base/sequence";
import type { CommitInfo, TxnResult } from "../command";
import type { AddJob, ClaimJobs } from "../job-operations";
import type { Release } from "../shares";
import type { Operation } from "../txn";
import type { Key, LogIndex, Revision, Value } from "../types";
import type { WatchMessage } from "../watch";
import type { Failure, JobError } from "./failures";
import type { StateFolder } from "./keys";

/** `retrying` selects the delayed jobs whose last attempt has failed. */
export const JOB_STATES = ["ready", "delayed", "retrying", "active", "dead"] as const;

/** The default number of jobs, and of queues, on a page. */
export const QUEUE_ITEMS_DEFAULT = 100;
/** The most workers that are listed for one queue. A page of queues ends at this many too. */
export const WORKERS_LISTED_MAX = 10_000;

/** The start of an attempt is shown once it has run this long. */
export const SLOW_ATTEMPT_MS = 5_000;

/** Where a worker runs, as far as it has published that. */
export interface WorkerProcess {
  readonly host?: string;
  readonly pid?: number;
}

/** A job that is in its queue. */
export interface QueuedJob extends WorkerProcess {
  readonly id: Key;
  readonly state: StateFolder;
  /** The revision at which it was added. */
  readonly revision: Revision;
  /** Whether the worker of an active job is dead. */
  readonly isOrphaned?: boolean;
  /** The time that an HTTP worker has left for an active job. */
  readonly expiresInMs?: number;
  readonly stateKey: Key;
  readonly stateRevision: Revision;
  /** It includes a running attempt. */
  readonly attempts: number;
  readonly priority: number;
  /** null if it was not requested. */
  readonly value: Value | null;
  /** When a ready job became ready, or a delayed one is due. */
  readonly positionMs: number | null;
  readonly failure: Failure | null;
  /** The JSON of a running attempt's start time and progress. */
  readonly run: string | null;
  /** When a running attempt was claimed, if that was at least `SLOW_ATTEMPT_MS` ago. */
  readonly claimedAtMs: number | null;
}

/** A completed job that is kept. */
export interface KeptJob {
  readonly id: Key;
  readonly state: "completed";
  /** When it was completed. */
  readonly stateRevision: Revision;
  /** The stored JSON, with the attempts, the time and any result. */
  readonly record: string;
}

export type JobInfo = QueuedJob | KeptJob;

export interface JobQuery {
  readonly queue: Key;
  readonly id: Key;
  readonly withValue: boolean;
  /** Finds only a dead or a kept job, which needs no search. */
  readonly onlyIfEnded?: boolean;
  readonly revision?: Revision | null;
}

export interface FoundJob {
  readonly job: JobInfo | null;
  /** The revision at which the job in the queue was added, or 0 if there is none. */
  readonly addedAt: number;
}

/** Where a listing continues. Jobs that entered their state after `revision` are omitted. */
export interface JobCursor {
  readonly revision: Revision;
  /** What follows the folder in the last key that was read. */
  readonly after: string;
}

export interface JobPageQuery {
  readonly queue: Key;
  readonly state: (typeof JOB_STATES)[number];
  readonly withValue: boolean;
  readonly limit: number;
  readonly cursor: JobCursor | null;
}

export interface JobPage {
  readonly jobs: Sequence<JobInfo>;
  readonly next: JobCursor | null;
}

export interface WorkerInfo extends WorkerProcess {
  readonly id: Key;
  readonly active: number;
  readonly isAlive: boolean;
  /** Only an HTTP worker has it. */
  readonly expiresInMs?: number;
}

export interface QueueInfo {
  readonly queue: Key;
  readonly isPaused: boolean;
  readonly counts: Readonly<Record<StateFolder, number>>;
  readonly waitingSinceMs: number | null;
  /** It is null with `countsOnly`. */
  readonly claims: QueueClaims | null;
}

export interface QueueClaims {
  /** The number of claims of dead workers. */
  readonly orphaned: number;
  /** When the oldest claim of a live worker was made. */
  readonly runningSinceMs: number | null;
  readonly workers: readonly WorkerInfo[];
}

/** Selects the queues that have jobs, kept results, workers or a pause, ordered by name. */
export interface QueueRange {
  readonly prefix: Key;
  /** A part of the name; see `matcherOf`. */
  readonly search?: string | undefined;
  /** The name of the last queue on the previous page. */
  readonly after: Key | null;
  readonly limit: number;
  /** The service sets it. Without it, no queue is listed. */
  readonly isReadable?: (queue: Key) => boolean;
}

export type QueuesQuery = { readonly countsOnly: boolean } & ({ readonly queue: Key } | QueueRange);

export interface QueuePage {
  readonly queues: readonly QueueInfo[];
  readonly next: Key | null;
}

/** One attempt to run a job. */
export interface Attempt {
  readonly id: Key;
  /** The fencing token: the revision of the claim. */
  readonly token: number;
  /** It starts at 1. */
  readonly attempt: number;
}

export interface Claim extends Attempt {
  readonly worker: Key;
}

export interface ClaimedJob extends Attempt {
  readonly isSuspect: boolean;
  readonly value: Value;
}

/** Reads what a worker holds, and whether `claim` would change a key. */
export interface ClaimsQuery {
  readonly claim: ClaimJobs;
  /** How many claims up to `claim.after` the worker expects. */
  readonly known: number;
  /** The entry that this node must have applied. */
  readonly index?: LogIndex | undefined;
}

export interface WorkerClaims {
  readonly isAlive: boolean;
  /** The time until the worker's key expires, if it has a TTL. */
  readonly expiresInMs: number;
  /** The claims after `after`, in the order in which they were made. */
  readonly jobs: readonly ClaimedJob[];
  /** The other claims, or null if there are as many as the worker expects. */
  readonly held: readonly Omit<Attempt, "attempt">[] | null;
  readonly hasWork: boolean;
  /** Whether the next job is a suspect, which only a claim with `takesSuspect` gets. */
  readonly isSuspectNext: boolean;
}

export interface RetryPolicy {
  readonly maxAttempts: number;
  readonly backoffMs: number;
  readonly maxBackoffMs: number;
}

/** How a worker has ended an attempt. */
export type Ending =
  | {
      readonly outcome: "completed";
      /** With 0, the job and its result are not kept. */
      readonly keepMs: number;
      readonly result: Value | null;
      /** Why the worker has no result to store. */
      readonly resultError: string | null;
    }
  | {
      readonly outcome: "failed";
      readonly error: JobError;
      /** null selects the backoff. */
      readonly delayMs: number | null;
      /** Makes the job a dead letter, however many attempts are left. */
      readonly isFinal: boolean;
    }
  | { readonly outcome: "postponed" | "released"; readonly delayMs: number };

/** What an ending has made of its job. */
export interface Ended {
  readonly state: "completed" | "ready" | "delayed" | "dead";
  readonly delayMs: number;
  /** Why a kept job has no result, or is not kept. */
  readonly resultError: string | null;
}

/** Claims one job for a worker that lives only as long as that claim. */
export interface ClaimJobRequest {
  readonly kind: "claimJob";
  readonly queue: Key;
  readonly ttlMs: number;
  readonly retry: RetryPolicy;
  readonly waitMs: number;
  /** A repeat is the same worker, and so gets the same job. */
  readonly idempotencyKey: string | null;
}

export interface EndClaimRequest {
  readonly kind: "endClaim";
  readonly queue: Key;
  readonly claim: Claim;
  readonly ending: Ending;
  readonly retry: RetryPolicy;
  /** They run in the same entry, and only if the claim holds. */
  readonly operations: readonly Operation[];
  readonly idempotencyKey: string | null;
}

/** The request of a worker with a lease: it ends attempts, and tops up its claims. */
export interface WorkRequest extends Omit<ClaimJobs, "op" | "ttlMs">, Pick<ClaimsQuery, "known"> {
  readonly kind: "work";
  readonly endings: readonly (readonly [Attempt, Ending])[];
  readonly retry: RetryPolicy;
}

/** Why a worker should send a request. `claims` means that they have changed up to `revision`. */
export interface Wake {
  readonly kind: "wake";
  readonly reason: "jobs" | "suspects" | "orphans" | "claims";
  readonly revision: Revision;
}

export type WorkerMessage = Wake | Exclude<WatchMessage, { kind: "changes" }>;

/** The requests that the service builds from those of the node. */
export type QueueRequest =
  | ClaimJobRequest
  | EndClaimRequest
  | WorkRequest
  | {
      readonly kind: "renewClaim";
      readonly queue: Key;
      readonly claim: Claim;
      readonly ttlMs: number;
    }
  /** Repeats the job at `index` of a write that several calls have shared. */
  | {
      readonly kind: "repeatAdd";
      readonly job: AddJob;
      readonly index: number;
      readonly idempotencyKey: string;
    }
  /** Wakes a worker that holds up to `max` jobs, whenever it should send a request. */
  | {
      readonly kind: "followQueue";
      readonly queue: Key;
      readonly worker: Key;
      readonly max: number;
      readonly sink: (message: WorkerMessage) => boolean;
    }
  /** Waits until a job is completed, dead or gone. After `waitMs`, it returns the job as it is. */
  | (Pick<JobQuery, "id" | "queue" | "withValue"> & {
      readonly kind: "awaitJob";
      readonly waitMs: number;
      /** The revision at which the job was added, if an earlier request has seen it. */
      readonly addedAt?: number | undefined;
      /** Called with that revision if the request has to wait. */
      readonly onWaiting?: (addedAt: number) => void;
      readonly onProgress?: (message: Extract<WatchMessage, { kind: "progress" }>) => void;
    })
  | {
      readonly kind: "pauseQueue";
      readonly queue: Key;
      readonly isPaused: boolean;
      readonly idempotencyKey: string | null;
    };

/** Call `release` once the response is sent. */
interface Sendable {
  readonly revision: Revision;
  readonly release?: Release | undefined;
}

export interface QueueResponses {
  claimJob: Sendable & {
    readonly job: (ClaimedJob & Claim & { readonly expiresInMs: number }) | null;
  };
  endClaim: Ended & Sendable & Pick<TxnResult, "results">;
  work: Omit<WorkerClaims, "expiresInMs" | "hasWork"> &
    Sendable & {
      /** null for an ending whose claim was gone. */
      readonly ended: readonly (Ended | null)[];
      /** The attempts of dead workers that this request has ended. */
      readonly recovered: readonly (Attempt & Ended)[];
    };
  renewClaim: null;
  repeatAdd: CommitInfo & { readonly isAdded: boolean };
  awaitJob: Sendable & Pick<FoundJob, "job">;
  pauseQueue: QueueInfo;
}
