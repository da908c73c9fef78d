/**
 * The idempotency key that a failed `add` or `addMany` reports.
 *
 * The cluster recognizes a repeat only if it has the same key and is the same transaction. But a
 * transaction depends on the clock, on random IDs and on the jobs before it. So the reported key, a
 * *receipt*, carries all of that, and any process can continue the call where it failed:
 *
 *     KEY@STEP_TIME_SEQUENCE_OPERATIONS_LENGTH_JOBS_HINTS_PROGRESS@SEED@CHECKSUM
 *
 * In the progress `64a1e5w`, 64 jobs were added, one existed, and five wait to be sent.
 * The cluster compares only the next transaction, so the checksum covers the whole call.
 */
import { utf8Bytes } from "../../base/bytes";
import { createSha256 } from "../../base/sha256";
import { invalidRequestError, unsentError } from "../http/error-mapping";
import type { Ticket } from "./store";

export const ADDED = "a";
export const EXISTED = "e";
export const WAITING = "w";
/** Waits to be sent together with the deletion of an earlier job's record. */
export const REPLACING = "r";
export type JobProgress = typeof ADDED | typeof EXISTED | typeof WAITING | typeof REPLACING;

/** What a repeat must have in common with its call. */
export interface AddCall {
  readonly queue: string;
  /** A text for each job, with its value and its options. */
  readonly jobs: readonly string[];
}

/** Determines how the waiting jobs are divided among transactions. */
export interface GroupLimits {
  readonly operationsMax: number;
  readonly lengthMax: number;
  readonly jobsMax: number;
  readonly writesHints: boolean;
}

/** What a call draws once: the position of its first job, and the source of its IDs and keys. */
export interface Origin extends Ticket {
  readonly seed: string;
}

export interface Receipt extends Origin {
  /** How many transactions the cluster has decided. */
  readonly step: number;
  /** The idempotency key of the next one, which may have been applied, and its marker if shared. */
  readonly key: string;
  readonly limits: GroupLimits;
  readonly progress: readonly JobProgress[];
}

const RECEIPT =
  /^([^@]+)@(\d+)_(-?[\d.]+)_(\d+)_(\d+)_(\d+)_(\d+)_([01])_((?:\d+[aewr])+)@(.+)@[0-9a-f]{32}$/;

/** A later time has more digits than a position can hold. */
const TIME_MS_LIMIT = 5e12;

export function formatReceipt(receipt: Receipt, call: AddCall): string {
  const { key, limits, nowMs, progress, seed, sequence, step } = receipt;
  const runs = progress.join("").replace(/a+|e+|w+|r+/g, (run) => `${run.length}${run[0]}`);
  const grouping = [limits.operationsMax, limits.lengthMax, limits.jobsMax, +limits.writesHints];
  const text = `${key}@${[step, nowMs, sequence, ...grouping, runs].join("_")}@${seed}`;
  return `${text}@${hash([text, call.queue, ...call.jobs])}`;
}

/** Throws unless `text` is a receipt of this call. */
export function parseReceipt(text: unknown, call: AddCall): Receipt {
  const jobCount = call.jobs.length;
  const match = typeof text === "string" ? RECEIPT.exec(text) : null;
  const [, key = "", ...fields] = match ?? [];
  const [step = 0, nowMs = Number.NaN, sequence = 0, ...grouping] = fields.slice(0, 7).map(Number);
  const [operationsMax = 0, lengthMax = 0, jobsMax = 0, hints] = grouping;
  const [runs = "", seed = ""] = fields.slice(7);
  if (!(nowMs < TIME_MS_LIMIT) || !Number.isSafeInteger(sequence) || jobsMax < 1) {
    throw invalidRequestError(
      "idempotencyKey must come from the error of an earlier add; to name a job, use id",
    );
  }
  const parts = [...runs.matchAll(/(\d+)(.)/g)].map(([, count, kind]) => ({
    count: Number(count),
    kind: kind as JobProgress,
  }));
  const total = parts.reduce((sum, { count }) => sum + count, 0);
  if (total !== jobCount) {
    throw invalidRequestError(`idempotencyKey is from a call with ${total} jobs, not ${jobCount}`);
  }
  const progress = parts.flatMap(({ count, kind }) => Array.from({ length: count }, () => kind));
  const limits = { operationsMax, lengthMax, jobsMax, writesHints: hints === 1 };
  const receipt = { key, step, nowMs, sequence, limits, progress, seed };
  if (formatReceipt(receipt, call) === text) return receipt;
  const detail = "idempotencyKey was changed, or is from a call with other jobs or another queue";
  throw unsentError("idempotency_mismatch", detail);
}

/**
 * Returns the ID of a job for which the caller has chosen none. Programs may give an ID to their
 * users, so it must reveal no other ID, and therefore not the seed of a call with several jobs.
 */
export const randomIdOf = (seed: string, index: number, jobCount: number): string =>
  jobCount === 1 ? seed : hash([seed, `id ${index}`]);

/** Every repeat of a call uses this key for that step, so the cluster applies the step once. */
export const keyOfStep = (seed: string, step: number): string => hash([seed, `step ${step}`]);

/** Returns the first 128 bits of the SHA-256 of the texts, in hex. */
function hash(texts: readonly string[]): string {
  const hasher = createSha256();
  for (const text of texts) hasher.update(utf8Bytes(`${text.length} ${text}`));
  return hasher.digest().subarray(0, 16).toHex();
}
