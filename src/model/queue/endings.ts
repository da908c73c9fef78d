/**
 * Turns the end of an attempt into its operation. The node applies the retry options here, so the
 * log has only the decision. The operation depends on nothing but the request, so that a retry has
 * the same fingerprint.
 */
import { toBase64, utf8Length } from "../../base/bytes";
import type { EndJob } from "../job-operations";
import { httpValueBytesMax, type RequestLimits } from "../request-limits";
import { valueBytes } from "../txn-summary";
import type { Key, Value } from "../types";
import {
  DEATH_MESSAGE,
  ERROR_LENGTH_MAX,
  type JobError,
  MAX_ATTEMPTS_DEFAULT,
  shortenError,
  shortenText,
} from "./failures";
import type { Attempt, Claim, Ended, Ending, RetryPolicy } from "./requests";

/** An outage causes many notes, so they have a shorter error than a dead letter. */
const NOTE_LENGTH_MAX = 200;
/** A dead letter with such an error fits into the quota's reserve; see `store/kv/draining.ts`. */
const LEAN_ERROR_LENGTH_MAX = 20;
/** The space for the attempts and the time, which the state machine adds to a record. */
const RECORD_HEAD_BYTES = 96;

const DEATH: Ending = {
  outcome: "failed",
  error: { error: DEATH_MESSAGE, name: "Error" },
  delayMs: null,
  isFinal: false,
};

/** Fills in the defaults. */
export function retryPolicy(
  given: { [Name in keyof RetryPolicy]?: number | undefined },
): RetryPolicy {
  const { backoffMs = 1_000, maxAttempts = MAX_ATTEMPTS_DEFAULT, maxBackoffMs } = given;
  return { maxAttempts, backoffMs, maxBackoffMs: maxBackoffMs ?? Math.max(backoffMs, 3_600_000) };
}

export interface EndingTerms {
  readonly queue: Key;
  readonly retry: RetryPolicy;
  readonly limits: RequestLimits;
  /** Set after a refusal for lack of space. It drops the result, and most of the error. */
  readonly isLean: boolean;
}

export interface Decision extends Ended {
  readonly operation: EndJob;
}

type Next = Pick<EndJob, "details" | "durationMs" | "outcome"> & { readonly resultError?: string };

export function decideEnding(terms: EndingTerms, claim: Claim, ending: Ending): Decision {
  return toDecision(terms.queue, claim, false, decideNext(terms, claim, ending));
}

/**
 * The death of a worker counts as a failure, because the job may be its cause. A worker runs only
 * one suspect at a time, so that such a job cannot use up the attempts of others. One crash is
 * usually not the job's fault, so a job becomes suspect only from its second attempt on, or if its
 * next attempt is its last.
 */
export function decideRecovery(terms: EndingTerms, claim: Claim): Decision {
  const next = decideNext(terms, claim, DEATH);
  const isSuspect = claim.attempt >= Math.min(2, terms.retry.maxAttempts - 1);
  const outcome = isSuspect && next.outcome === "failed" ? "suspect" : next.outcome;
  return toDecision(terms.queue, claim, true, { ...next, outcome });
}

function toDecision(queue: Key, claim: Claim, isOrphan: boolean, next: Next): Decision {
  const { id, token, worker } = claim;
  const { details, durationMs, outcome, resultError = null } = next;
  const isOver = outcome === "completed" || outcome === "dead";
  return {
    operation: { op: "endJob", queue, id, worker, token, isOrphan, outcome, durationMs, details },
    state: isOver ? outcome : durationMs > 0 ? "delayed" : "ready",
    delayMs: isOver ? 0 : durationMs,
    resultError,
  };
}

const DELETED: Next = { outcome: "completed", durationMs: 0, details: null };

function decideNext(terms: EndingTerms, attempt: Attempt, ending: Ending): Next {
  const { isLean, limits, retry } = terms;
  if (ending.outcome === "completed") {
    if (ending.keepMs === 0) return DELETED;
    if (isLean) return { ...DELETED, resultError: "out_of_space" };
    return { outcome: "completed", durationMs: ending.keepMs, ...resultDetails(ending, limits) };
  }
  if (ending.outcome !== "failed") {
    return { outcome: ending.outcome, durationMs: ending.delayMs, details: null };
  }
  const isDead = ending.isFinal || attempt.attempt >= retry.maxAttempts;
  const usualLength = isDead ? ERROR_LENGTH_MAX : NOTE_LENGTH_MAX;
  const details = errorDetails(ending.error, isLean ? LEAN_ERROR_LENGTH_MAX : usualLength, limits);
  if (isDead) return { outcome: "dead", durationMs: 0, details };
  return { outcome: "failed", durationMs: ending.delayMs ?? backoffMs(retry, attempt), details };
}

/**
 * Doubles with each attempt. Jitter adds up to a quarter, to separate jobs that failed together.
 */
function backoffMs(retry: RetryPolicy, { attempt, id, token }: Attempt): number {
  let hash = token | 0;
  for (let at = 0; at < id.length; at++) {
    hash = Math.imul(hash ^ id.charCodeAt(at), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  // The exponent is capped, because 0 × ∞ is NaN.
  const factor = 2 ** Math.min(attempt - 1, 64) * (1 + (hash >>> 0) / 2 ** 34);
  return Math.ceil(Math.min(retry.maxBackoffMs, retry.backoffMs * factor));
}

const jsonValue = (json: string): Value => ({ kind: "json", json });

/** A record must be within the request limit, so that `balsa import` can write it again. */
const fitsRecord = (json: string, { requestBytesMax }: RequestLimits): boolean =>
  utf8Length(json) + RECORD_HEAD_BYTES <= requestBytesMax;

function errorDetails(error: JobError, lengthMax: number, limits: RequestLimits): Value {
  const json = JSON.stringify(shortenError(error, lengthMax));
  if (lengthMax === 0 || fitsRecord(json, limits)) return jsonValue(json);
  return errorDetails(error, lengthMax >> 1, limits);
}

/** The work is done, so a result that cannot be stored must not make the job run again. */
function resultDetails(
  { result, resultError }: Extract<Ending, { outcome: "completed" }>,
  limits: RequestLimits,
): Pick<Next, "details" | "resultError"> {
  const failed = (reason: string) => {
    const fields = { resultError: shortenText(reason, NOTE_LENGTH_MAX) };
    return { details: jsonValue(JSON.stringify(fields)), ...fields };
  };
  if (result === null)
    return resultError === null ? { details: jsonValue("{}") } : failed(resultError);
  if (valueBytes(result) > httpValueBytesMax(limits)) return failed("too_large");
  const json = `{"result":${resultJson(result)}}`;
  return fitsRecord(json, limits) ? { details: jsonValue(json) } : failed("too_large");
}

function resultJson(result: Value): string {
  if (result.kind === "bytes") return `"${toBase64(result.bytes)}","encoding":"base64"`;
  return result.kind === "json" ? result.json : JSON.stringify(result.text);
}
