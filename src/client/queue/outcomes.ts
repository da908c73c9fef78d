/** The ways in which an attempt ends, each with its form in a request. */
import { toBase64 } from "../../base/bytes";
import { messageOf } from "../../base/thrown";
import { ERROR_LENGTH_MAX, shortenError, shortenText } from "../../model/queue/failures";
import { isBytes, parseValue, storable } from "../arguments/storable";
import type { WorkAnswer } from "../model/responses";
import { isUnrecoverable, toJobError } from "./job-errors";

/** A claimed job, with its decoded value. */
export type Claim = WorkAnswer["jobs"][number];

/** The fields of an ending, other than those that name its attempt. */
interface Ending {
  readonly outcome: "completed" | "failed" | "postponed" | "released";
  readonly delay_ms?: number | undefined;
  readonly dead?: true | undefined;
  readonly result?: unknown;
  readonly encoding?: "base64";
  readonly result_error?: string;
}

export interface Outcome {
  readonly ending: Ending;
  /** The ending with its attempt. It is encoded at once, because a result can change later. */
  readonly json: string;
  readonly failed: { readonly error: unknown } | null;
  /** How long the handler ran, if this worker has called it. */
  durationMs?: number;
}

function outcomeOf({ attempt, id, token }: Claim, ending: Ending, failed: Outcome["failed"]) {
  return { ending, json: JSON.stringify({ id, token, attempt, ...ending }), failed };
}

/** The work is done, so a result that cannot be stored must not make the job run again. */
export function completed(claim: Claim, returned: unknown): Outcome {
  const withFields = (fields: object) =>
    outcomeOf(claim, { outcome: "completed", ...fields }, null);
  if (returned === undefined) return withFields({});
  try {
    const result = parseValue(storable(returned));
    return withFields(
      isBytes(result) ? { result: toBase64(result), encoding: "base64" } : { result },
    );
  } catch (error) {
    return withFields({ result_error: shortenText(messageOf(error), ERROR_LENGTH_MAX) });
  }
}

/** A `delayMs` of null gives the job up, and undefined selects the backoff. */
export function failed(claim: Claim, error: unknown, delayMs: number | null | undefined): Outcome {
  const next =
    delayMs === null || isUnrecoverable(error) ? { dead: true as const } : { delay_ms: delayMs };
  return outcomeOf(claim, { outcome: "failed", ...toJobError(error), ...next }, { error });
}

export const postponed = (claim: Claim, delayMs: number): Outcome =>
  outcomeOf(claim, { outcome: "postponed", delay_ms: delayMs }, null);

/** Without a `reason`, no event reports it. */
export const released = (claim: Claim, reason: Outcome["failed"]): Outcome =>
  outcomeOf(claim, { outcome: "released" }, reason);

/** The longest message of an error in a request that must fit the lowest limit of a node. */
const SHORT_ERROR_LENGTH_MAX = 50;

/** Drops the result, or most of the error, of an outcome that a node has refused. */
export function shortened(claim: Claim, outcome: Outcome, reason: string): Outcome {
  const { dead, delay_ms, outcome: kind } = outcome.ending;
  const details =
    kind === "failed"
      ? shortenError(toJobError(outcome.failed?.error), SHORT_ERROR_LENGTH_MAX)
      : kind === "completed" && { result_error: reason };
  const ending = { outcome: kind, dead, delay_ms, ...details };
  return { ...outcome, ...outcomeOf(claim, ending, outcome.failed) };
}
