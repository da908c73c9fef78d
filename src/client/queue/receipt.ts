/**
 * The idempotency key that a failed `add` or `addMany` reports.
 *
 * The cluster recognizes a repeat only if it has the same key and is the same write. But a call can
 * take several writes, or share one with other calls. So the reported key, a *receipt*, describes
 * the write that failed, and any process can continue the call there:
 *
 *     KEY@COUNT_INDEX_JOBS_BYTES_PROGRESS@SEED@CHECKSUM
 *
 * In the progress `127a1e`, 127 jobs were added and one existed. The cluster compares only the next
 * write, so the checksum covers the whole call.
 */
import { utf8Bytes } from "../../base/bytes";
import { createSha256 } from "../../base/sha256";
import { invalidRequestError, unsentError } from "../http/error-mapping";

/** Where a call continues. */
export interface Receipt {
  /** The idempotency key of the next write, which may have been applied. */
  readonly key: string;
  /** The index of the call's job in that write, if several calls have shared it. */
  readonly index: number | undefined;
  /** These limits divide the remaining jobs among writes. */
  readonly jobsMax: number;
  readonly bytesMax: number;
  /** Whether each job of the earlier writes was added. */
  readonly added: readonly boolean[];
  /** The source of the call's random IDs and later keys. */
  readonly seed: string;
}

/** `jobs` has a text for each job, with its value and its options. */
export function formatReceipt(receipt: Receipt, queue: string, jobs: readonly string[]): string {
  const { added, bytesMax, index, jobsMax, key, seed } = receipt;
  const letters = added.map((isAdded) => (isAdded ? "a" : "e")).join("");
  const progress = letters.replace(/a+|e+/g, (run) => `${run.length}${run[0]}`);
  const text = `${key}@${[jobs.length, index, jobsMax, bytesMax, progress].join("_")}@${seed}`;
  return `${text}@${hash([text, queue, ...jobs])}`;
}

const RECEIPT = /^([^@]+)@(\d+)_(\d*)_([1-9]\d*)_(\d+)_((?:\d+[ae])*)@(.+)@[0-9a-f]{32}$/;
const RECEIPT_OF_0_14 = /^[^@]+@(?:[-\d.]+_){7}\w+@.+@[0-9a-f]{32}$/;

/** Throws unless `text` is a receipt of this call. */
export function parseReceipt(text: unknown, queue: string, jobs: readonly string[]): Receipt {
  const match = typeof text === "string" ? RECEIPT.exec(text) : null;
  if (match === null) {
    throw invalidRequestError(
      typeof text === "string" && RECEIPT_OF_0_14.test(text)
        ? "idempotencyKey is from a client of 0.14.0, and only such a client can repeat that call"
        : "idempotencyKey must come from the error of an earlier add; to name a job, use id",
    );
  }
  const [, key = "", count, index, jobsMax, bytesMax, progress = "", seed = ""] = match;
  if (Number(count) !== jobs.length) {
    throw invalidRequestError(
      `idempotencyKey is from a call with ${count} jobs, not ${jobs.length}`,
    );
  }
  const added: boolean[] = [];
  for (const [, length, letter] of progress.matchAll(/(\d+)(.)/g)) {
    const end = Math.min(jobs.length, added.length + Number(length));
    while (added.length < end) added.push(letter === "a");
  }
  const limits = { jobsMax: Number(jobsMax), bytesMax: Number(bytesMax) };
  const receipt = { key, index: index ? Number(index) : undefined, ...limits, added, seed };
  if (formatReceipt(receipt, queue, jobs) === text) return receipt;
  const detail = "idempotencyKey was changed, or is from a call with other jobs or another queue";
  throw unsentError("idempotency_mismatch", detail);
}

/** Programs may give an ID to their users, so it must reveal neither the seed nor another ID. */
export const randomIdOf = (seed: string, index: number): string => hash([seed, `id ${index}`]);

/** All repeats of a call continue with the same key, so the cluster applies each write once. */
export const keyAfter = (seed: string, key: string): string => hash([seed, `after ${key}`]);

/** Returns the first 128 bits of the SHA-256 of the texts, in hex. */
function hash(texts: readonly string[]): string {
  const hasher = createSha256();
  for (const text of texts) hasher.update(utf8Bytes(`${text.length} ${text}`));
  return hasher.digest().subarray(0, 16).toHex();
}
