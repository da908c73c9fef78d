/** Makes a status and an RFC 9457 problem of an error. */

import { invalidRequest, RequestError, type RequestErrorCode, refused } from "../../model/errors";
import { DETAIL_LENGTH_MAX } from "../../model/limits";
import { BEARER_CHALLENGE } from "../../service/auth/challenge";
import { shownKey } from "../keys/json";

interface ProblemKind {
  readonly status: number;
  readonly title: string;
}
const KINDS: Readonly<Record<RequestErrorCode, ProblemKind>> = {
  invalid_request: { status: 400, title: "The request is not understood" },
  forbidden_origin: { status: 403, title: "Foreign Origin or Host" },
  unauthenticated: { status: 401, title: "Not signed in" },
  forbidden: { status: 403, title: "Not allowed" },
  key_not_found: { status: 404, title: "No such key" },
  not_found: { status: 404, title: "Nothing there" },
  lease_not_found: { status: 404, title: "No such lease" },
  lock_held: { status: 409, title: "Another one holds the lock" },
  method_not_allowed: { status: 405, title: "Method not allowed" },
  not_enabled: { status: 503, title: "Not enabled yet" },
  compacted: { status: 410, title: "Compacted away" },
  precondition_failed: { status: 412, title: "The condition does not hold" },
  too_large: { status: 413, title: "Too large" },
  unsupported_encoding: { status: 415, title: "Bodies are taken uncompressed" },
  membership_conflict: { status: 409, title: "Membership conflict" },
  access_conflict: { status: 409, title: "Conflict with other accounts" },
  idempotency_mismatch: { status: 422, title: "Idempotency key used for another request" },
  overloaded: { status: 429, title: "Overloaded" },
  internal: { status: 500, title: "Internal error" },
  no_leader: { status: 503, title: "No leader" },
  shutting_down: { status: 503, title: "Shutting down" },
  outcome_unknown: { status: 504, title: "Outcome unknown" },
  timeout: { status: 504, title: "Timed out" },
  out_of_space: { status: 507, title: "Out of space" },
};

/** Methods that change nothing, so that a failure has no outcome. */
const isRead = (method: string): boolean => ["GET", "HEAD", "OPTIONS"].includes(method);

/** The answer to a request of this `method` that failed with `error`. */
export function problemOf(error: RequestError, method: string, challenge = BEARER_CHALLENGE) {
  const { code, facts } = error;
  const { status, title } = KINDS[code];
  const body = {
    type: `urn:balsa:problem:${code}`,
    title,
    status,
    detail: legible(facts.detail),
    code,
    retryable: facts.retryable,
    outcome: isRead(method) ? null : facts.outcome,
    current_revision: facts.currentRevision,
    compacted_revision: facts.compactedRevision,
    holder: facts.holder && shownKey(facts.holder),
    token: facts.token,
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

/** Characters that look like nothing or like a plain space; U+2800 is Braille without a dot. */
const INVISIBLE = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/gu;

/** Shows invisible characters by their code points, and cuts a long text. */
function legible(detail: string): string {
  const isLong = detail.length > DETAIL_LENGTH_MAX;
  const start = isLong ? `${detail.slice(0, DETAIL_LENGTH_MAX).toWellFormed()}…` : detail;
  return start.replace(INVISIBLE, (character) => {
    const code = character.codePointAt(0)?.toString(16).toUpperCase() ?? "";
    return `U+${code.padStart(4, "0")}`;
  });
}

/** The part of Elysia's ValidationError that is used here. */
interface ValidationFault {
  readonly type: string;
  readonly valueError?:
    | { readonly path?: string; readonly message?: string; readonly schema?: { error?: unknown } }
    | undefined;
  /** The `error` of the schema that refused; of a part of a body that stands with its schema. */
  readonly customError?: unknown;
}

/** Names the part of the request that a schema refused. */
export function invalidPart(fault: ValidationFault): RequestError {
  const own = fault.customError ?? fault.valueError?.schema?.error;
  if (typeof own === "string") return invalidRequest(own);
  const { path = "", message = "not what is expected" } = fault.valueError ?? {};
  const part = path === "" ? fault.type : `${fault.type} ${path.slice(1)}`;
  return invalidRequest(`${part}: ${message.charAt(0).toLowerCase()}${message.slice(1)}`);
}

/** The operating error inside `error`, however the router has wrapped it; else null. */
export function requestErrorIn(error: unknown): RequestError | null {
  if (error instanceof RequestError) return error;
  return error instanceof Error && error.cause instanceof RequestError ? error.cause : null;
}

export const keyNotFound = (key: string): RequestError =>
  refused("key_not_found", `there is no key ${JSON.stringify(key)}`);

export const nothingAt = (path: string): RequestError =>
  refused("not_found", `there is nothing at ${path}; GET /openapi lists what there is`, {
    outcome: null,
  });
