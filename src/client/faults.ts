/** Reads off a try that failed which error it is. */
import { type Outcome, REQUEST_ERROR_CODES, type RequestErrorCode } from "../model/errors";
import type { Staleness } from "./answers";
import type { Reply } from "./call";
import type { Shape } from "./checks";
import type { SchemaIssue } from "./errors";
import { BalsaError, type ClientError, type ClientErrorCode, isClientError } from "./errors";
import { ForeignPageError, StrangerError, stalenessOf } from "./exchange";
import { quotable } from "./stranger";

/** Whose try it was, for the words of its failure. */
export interface Tried {
  readonly endpoint: string;
  /** A failed read has no outcome, and may be asked again. */
  readonly isRead: boolean;
  readonly idempotencyKey: string | null;
  /** The HTTP proxy between the client and the endpoint. */
  readonly proxy: string | null;
}

/** For a failure of a stream or a lease, which no single try explains. */
export const readingFrom = (endpoint: string): Tried => ({
  endpoint,
  isRead: true,
  idempotencyKey: null,
  proxy: null,
});

/** The endpoint, and whoever may have answered in its place. */
const placeOf = ({ endpoint, proxy }: Tried): string =>
  proxy === null ? endpoint : `${endpoint} through the proxy ${proxy}`;

const isKnown = (code: string): code is RequestErrorCode =>
  REQUEST_ERROR_CODES.some((known) => known === code);

/** What is particular to one failure. */
interface Particulars {
  readonly detail: string;
  readonly outcome: Outcome;
  readonly retryable: boolean;
  readonly status?: number;
  readonly currentRevision?: number;
  readonly retryAfterMs?: number;
  readonly staleness?: Staleness;
  readonly compactedRevision?: number;
  readonly token?: number;
  readonly holder?: string;
  readonly limit?: number;
  readonly actual?: number;
}

/** The one place that builds an error, so that each has its facts. */
export function fault(code: ClientErrorCode, tried: Tried, particulars: Particulars): ClientError {
  const { currentRevision = 0, retryAfterMs = 0, staleness = null, ...rest } = particulars;
  const { endpoint, idempotencyKey, isRead } = tried;
  const facts = {
    status: null,
    ...rest,
    outcome: isRead ? null : particulars.outcome,
    endpoint,
    ...(idempotencyKey !== null && { idempotencyKey }),
  };
  switch (code) {
    case "key_not_found":
      return new BalsaError(code, { ...facts, staleness });
    case "precondition_failed":
      return new BalsaError(code, { ...facts, currentRevision });
    case "overloaded":
      return new BalsaError(code, { ...facts, retryAfterMs });
    default:
      return new BalsaError(code, facts) as ClientError;
  }
}

/** What cannot be sent as it is. Nothing has left this process. */
export const refused = (detail: string): ClientError =>
  new BalsaError("invalid_request", {
    detail,
    outcome: "not_applied",
    retryable: false,
    endpoint: null,
    status: null,
  });

/** Whether a node has rejected the client's account or its rights, which no retry changes. */
export const isDenial = (error: unknown): boolean =>
  isClientError(error, "unauthenticated") || isClientError(error, "forbidden");

/** The likely cause of a denial for a client that was accepted before. */
export const causeOfDenial = ({ code, message }: ClientError): string =>
  code === "unauthenticated"
    ? `the token has expired, or its account was removed (${code}: ${message})`
    : `the account has lost its rights (${code}: ${message})`;

/** A value does not fit the caller's schema. `outcome` is that of the write that returned it. */
export function invalidValue(
  key: string,
  issues: readonly SchemaIssue[],
  outcome: Outcome,
): ClientError {
  const [{ message, path = [] } = { message: "no reason" }] = issues;
  const place = path.map((part) => String(typeof part === "object" ? part.key : part)).join(".");
  const detail = `the value of ${key} does not fit the schema: ${place && `${place}: `}${message}`;
  const facts = { detail, outcome, retryable: false, endpoint: null, status: null };
  return new BalsaError("invalid_value", { ...facts, issues });
}

/** The request was sent, and nothing came back. */
export function noAnswer(tried: Tried, reason: string): ClientError {
  const detail = `no answer from ${placeOf(tried)}: ${reason}`;
  return fault("no_answer", tried, { detail, outcome: "unknown", retryable: tried.isRead });
}

/** Failures of connecting, as Bun and Node name them: no byte has left. */
const NOT_SENT: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ENOTFOUND: "no such host",
  EAI_AGAIN: "no such host for now",
  EHOSTUNREACH: "no way to the host",
  ENETUNREACH: "no way to the network",
};

/** A connection that broke, in plain words. */
const BROKEN: Readonly<Record<string, string>> = {
  ECONNRESET: "the connection broke",
  EPIPE: "the connection broke",
  ETIMEDOUT: "the connection timed out",
};

/** Failures of understanding an answer at all, as Bun and Node name them. */
const NOT_UNDERSTOOD: readonly (readonly [code: RegExp, what: string])[] = [
  [/^(Malformed_HTTP|Invalid(HTTP|ContentLength)|HPE_|UND_ERR_HEADERS)/, "bytes that are no HTTP"],
  [/^(EPROTO|ERR_SSL_)/, "no TLS"],
  [/^(Zlib|Brotli|Zstd|Z_|ERR__ERROR)/, "a body that cannot be decompressed"],
];

/** Why a certificate is not accepted, as Bun and Node name it: no request has left. */
const NOT_TRUSTED: readonly (readonly [code: RegExp, what: string])[] = [
  [/CERT_HAS_EXPIRED/, "has expired"],
  [/CERT_NOT_YET_VALID/, "is not valid yet: compare the clocks"],
  [/ALTNAME_INVALID/, "is for another host"],
  [/INVALID_PURPOSE/, "is not for servers: it needs serverAuth"],
  [/CERT|SIGNATURE/, "is of no authority that this client trusts: name the right one as `ca`"],
];

/** What `fetch` threw, or reading what it answered. */
export function faultOfThrown(thrown: unknown, tried: Tried): ClientError {
  if (thrown instanceof StrangerError) return unexpected(tried, thrown.message, thrown.status);
  if (thrown instanceof ForeignPageError) return foreignPage(tried, thrown.origin);
  if (thrown instanceof SyntaxError) return unexpected(tried, "200 with malformed JSON", 200);
  const { code, syscall } = systemErrorIn(thrown);
  const [, flaw] = NOT_TRUSTED.find(([pattern]) => pattern.test(code)) ?? [];
  if (flaw !== undefined) {
    const detail = `the certificate of ${placeOf(tried)} ${flaw} (${code})`;
    // Another endpoint may have a better one.
    const facts = { detail, outcome: "not_applied", retryable: true } as const;
    return fault("unexpected_answer", tried, facts);
  }
  const [, garbled] = NOT_UNDERSTOOD.find(([pattern]) => pattern.test(code)) ?? [];
  if (garbled !== undefined) return unexpected(tried, `${garbled} (${code})`);
  const reason = NOT_SENT[code];
  // Node names the system call: on a connection that stands, a host may become unreachable, too.
  const isConnecting = syscall === null || syscall === "connect" || syscall === "getaddrinfo";
  if (reason === undefined || !isConnecting) return noAnswer(tried, reasonOf(thrown));
  const detail = `${placeOf(tried)} (${reason})`;
  return fault("unreachable", tried, { detail, outcome: "not_applied", retryable: true });
}

/** Why a connection ended, in a few words. */
export const reasonOf = (thrown: unknown): string =>
  BROKEN[systemErrorIn(thrown).code] ?? (thrown instanceof Error ? thrown.message : String(thrown));

/** Bun names the failure itself, Node its cause; the code is empty where neither does. */
function systemErrorIn(thrown: unknown): {
  readonly code: string;
  readonly syscall: string | null;
} {
  if (!(thrown instanceof Error)) return { code: "", syscall: null };
  if (!("code" in thrown && typeof thrown.code === "string")) return systemErrorIn(thrown.cause);
  const isNamed = "syscall" in thrown && typeof thrown.syscall === "string";
  return { code: thrown.code, syscall: isNamed ? String(thrown.syscall) : null };
}

/** What is wrong with an answer; null where it is a success of the shape that was asked for. */
export function faultOfReply(
  { data, error, response }: Reply,
  shape: Shape<unknown>,
  tried: Tried,
): ClientError | null {
  if (!response.ok) return faultOfAnswer(response, error, tried);
  if (shape(data)) return null;
  return withJson(tried, response, data);
}

/** What an answer that is no success says. */
function faultOfAnswer(response: Response, body: unknown, tried: Tried): ClientError {
  const { status } = response;
  const problem = problemIn(body);
  if (problem !== null) {
    const retryAfterMs = retryAfterOf(response);
    const staleness = stalenessOf(response);
    const { code, ...particulars } = { ...problem, status, retryAfterMs, staleness };
    if (isKnown(code)) return fault(code, tried, particulars);
    const detail = `${placeOf(tried)} answered ${code}: ${particulars.detail}`;
    return fault("unexpected_answer", tried, { ...particulars, detail });
  }
  // Bun hangs up on a body or head beyond all measure before the application has seen it.
  if (response.headers.get("content-type") === null) {
    const detail = `the request is larger than ${placeOf(tried)} reads at all`;
    return fault("too_large", tried, { detail, outcome: "not_applied", retryable: false, status });
  }
  return withJson(tried, response, body);
}

/** Nodes say it in seconds; what stands between may say a date, which is as good as nothing. */
function retryAfterOf({ headers }: Response): number {
  const seconds = Number(headers.get("retry-after") ?? 0);
  return Number.isFinite(seconds) ? Math.max(0, 1_000 * seconds) : 0;
}

/** Nodes of one cluster may be started with different flags: a read goes on at another one. */
function foreignPage(tried: Tried, origin: string): ClientError {
  const detail =
    `${tried.endpoint} answers, but not to web pages of ${origin}: ` +
    `start its node with --allow-origin ${origin === "null" ? '"*"' : origin}`;
  return fault("forbidden_origin", tried, {
    detail,
    outcome: "unknown",
    retryable: tried.isRead,
  });
}

/** Another endpoint may be the right one: a read goes on there. */
function unexpected(tried: Tried, what: string, status?: number): ClientError {
  const detail = `${placeOf(tried)} does not answer as a node of Balsa does: ${what}`;
  const retryable = tried.isRead;
  const facts = { detail, outcome: "unknown", retryable } as const;
  return fault("unexpected_answer", tried, { ...facts, ...(status !== undefined && { status }) });
}

const withJson = (tried: Tried, { status }: Response, said: unknown): ClientError =>
  unexpected(tried, `${status} with ${quotable(JSON.stringify(said) ?? "nothing")}`, status);

/** A node says null where it took the request for none that writes: it knows no such route. */
function outcomeIn(said: unknown): Outcome {
  if (said === null) return "not_applied";
  return said === "applied" || said === "not_applied" ? said : "unknown";
}

/** The problem of RFC 9457 in `body`; null where there is none. */
function problemIn(body: unknown): (Particulars & { readonly code: string }) | null {
  if (typeof body !== "object" || body === null) return null;
  const { code, detail, outcome, retryable, ...more } = body as Readonly<Record<string, unknown>>;
  if (typeof code !== "string" || typeof detail !== "string") return null;
  // Other products word their problems by the same standard.
  if (more.type !== `urn:balsa:problem:${code}`) return null;
  const numbers = {
    currentRevision: more.current_revision,
    compactedRevision: more.compacted_revision,
    token: more.token,
    limit: more.limit,
    actual: more.actual,
  };
  return {
    code,
    detail,
    retryable: retryable === true,
    outcome: outcomeIn(outcome),
    ...(typeof more.holder === "string" && { holder: more.holder }),
    ...Object.fromEntries(Object.entries(numbers).filter(([, said]) => typeof said === "number")),
  };
}
