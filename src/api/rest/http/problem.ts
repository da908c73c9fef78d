/** Converts errors to HTTP statuses and problem details (RFC 9457). */

import { ValueErrorType } from "@sinclair/typebox/errors";
import {
  BodyError,
  invalidRequest,
  RequestError,
  type RequestErrorCode,
  refused,
} from "../../../model/errors";
import { DETAIL_LENGTH_MAX } from "../../../model/limits";
import { BEARER_CHALLENGE } from "../../service/auth/challenge";
import { displayKey } from "../keys/json";

interface ProblemKind {
  readonly status: number;
  readonly title: string;
}
const KINDS: Readonly<Record<RequestErrorCode, ProblemKind>> = {
  invalid_request: { status: 400, title: "Invalid request" },
  forbidden_origin: { status: 403, title: "Foreign Origin or Host" },
  unauthenticated: { status: 401, title: "Not signed in" },
  forbidden: { status: 403, title: "Not allowed" },
  key_not_found: { status: 404, title: "No such key" },
  not_found: { status: 404, title: "Not found" },
  lease_not_found: { status: 404, title: "No such lease" },
  lock_held: { status: 409, title: "Lock is held" },
  claim_lost: { status: 409, title: "Claim is lost" },
  method_not_allowed: { status: 405, title: "Method not allowed" },
  not_ready: { status: 503, title: "Not ready" },
  not_enabled: { status: 503, title: "Not enabled yet" },
  compacted: { status: 410, title: "Compacted" },
  precondition_failed: { status: 412, title: "The condition does not hold" },
  not_an_integer: { status: 409, title: "The value is not an integer" },
  corrupt_alarm: { status: 409, title: "Corruption alarm" },
  integer_overflow: { status: 409, title: "Integer overflow" },
  too_large: { status: 413, title: "Too large" },
  unsupported_encoding: { status: 415, title: "Unsupported Content-Encoding" },
  membership_conflict: { status: 409, title: "Membership conflict" },
  access_conflict: { status: 409, title: "Conflict with other accounts" },
  idempotency_mismatch: { status: 422, title: "Idempotency key used for another request" },
  session_expired: { status: 422, title: "Session expired" },
  out_of_order: { status: 409, title: "Out of order" },
  overloaded: { status: 429, title: "Overloaded" },
  internal: { status: 500, title: "Internal error" },
  no_leader: { status: 503, title: "No leader" },
  shutting_down: { status: 503, title: "Shutting down" },
  outcome_unknown: { status: 504, title: "Outcome unknown" },
  timeout: { status: 504, title: "Timed out" },
  out_of_space: { status: 507, title: "Out of space" },
};

/** Whether a method is read-only. A failed read has no `outcome`. */
const isRead = (method: string): boolean => ["GET", "HEAD", "OPTIONS"].includes(method);

/** Returns the status, body and headers for a request that failed with `error`. */
export function toProblem(error: RequestError, method: string, challenge = BEARER_CHALLENGE) {
  const { code, facts } = error;
  const { status, title } = KINDS[code];
  const body = {
    type: `urn:balsa:problem:${code}`,
    title,
    status,
    detail: printableDetail(facts.detail),
    code,
    retryable: facts.retryable,
    outcome: isRead(method) ? null : facts.outcome,
    current_revision: facts.currentRevision,
    compacted_revision: facts.compactedRevision,
    holder: facts.holder && displayKey(facts.holder),
    token: facts.token,
    key: facts.key,
    alarm: facts.alarm,
    cause: facts.cause,
    limit: facts.limit,
    actual: facts.actual,
  };
  const headers: Record<string, string> = {};
  if (facts.allow !== undefined) headers.Allow = facts.allow;
  if (code === "unauthenticated") headers["WWW-Authenticate"] = challenge;
  if (code === "unsupported_encoding") headers["Accept-Encoding"] = "identity";
  if (facts.retryAfterSeconds !== undefined) headers["Retry-After"] = `${facts.retryAfterSeconds}`;
  return { status, body: JSON.stringify(body), headers };
}

/** Characters that are invisible or look like a space. U+2800 is the blank Braille pattern. */
const INVISIBLE = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/gu;

/** Replaces invisible characters with their code points, and truncates long text. */
function printableDetail(detail: string): string {
  const isLong = detail.length > DETAIL_LENGTH_MAX;
  const start = isLong ? `${detail.slice(0, DETAIL_LENGTH_MAX).toWellFormed()}…` : detail;
  return start.replace(INVISIBLE, (character) => {
    const code = character.codePointAt(0)?.toString(16).toUpperCase() ?? "";
    return `U+${code.padStart(4, "0")}`;
  });
}

/** The part of Elysia's ValidationError that is used here. */
interface ValidationFailure {
  readonly type: string;
  readonly valueError?:
    | {
        readonly type?: ValueErrorType;
        readonly path?: string;
        readonly message?: string;
        readonly schema?: { error?: unknown };
      }
    | undefined;
  /** The `error` option of the failed schema. For a nested field, it is in `valueError.schema`. */
  readonly customError?: unknown;
}

/** Returns an `invalid_request` error that names the field that failed validation. */
export function schemaError(failure: ValidationFailure): RequestError {
  const { path = "", message = "invalid value", type } = failure.valueError ?? {};
  if (type === ValueErrorType.ObjectRequiredProperty && failure.type !== "query") {
    return new BodyError(`${failure.type}: the required field "${path.slice(1)}" is missing`);
  }
  const customMessage = failure.customError ?? failure.valueError?.schema?.error;
  if (typeof customMessage === "string") return invalidRequest(customMessage);
  const part = path === "" ? failure.type : `${failure.type} ${path.slice(1)}`;
  return invalidRequest(`${part}: ${message.charAt(0).toLowerCase()}${message.slice(1)}`);
}

/** Matches the start of the bodies `'{"key":"a"}'`, `{'key':'a'}`, `{key:a}` and `{\"key\":1}`. */
const MANGLED_QUOTES = /^\s*(?:'|\{\s*['\w\\])/;
const QUOTES_ADVICE =
  "; if a shell has changed the quotes, as those of Windows do, save the JSON in a file and send " +
  'it with curl -d "@body.json"';

/** Adds the route's `example` to the error for a body that is malformed or incomplete. */
export function withBodyExample(error: RequestError, example: () => unknown): RequestError {
  if (!(error instanceof BodyError)) return error;
  const { detail } = error.facts;
  const advice = MANGLED_QUOTES.test(error.malformedText ?? "") ? QUOTES_ADVICE : "";
  const json = JSON.stringify(example());
  return invalidRequest(`${detail}${advice}${json ? `; an example of a body is ${json}` : ""}`);
}

/** Returns the `RequestError` that `error` is or that Elysia has wrapped in it, or null. */
export function unwrapRequestError(error: unknown): RequestError | null {
  if (error instanceof RequestError) return error;
  return error instanceof Error && error.cause instanceof RequestError ? error.cause : null;
}

/**
 * A client compares the key with its own, to detect a proxy that has changed it. The client of
 * 0.14.0 reads the key from the detail, so do not reword that.
 */
export const keyNotFound = (key: string): RequestError =>
  refused("key_not_found", `there is no key ${JSON.stringify(key)}`, { key });

export const pathNotFound = (path: string): RequestError =>
  refused("not_found", `there is nothing at ${path}; GET /openapi lists all routes`, {
    outcome: null,
  });
