/** Reads what URLs and headers say; names and forms of queries are in `request-schemas.ts`. */

import { parseDurationMs } from "../../base/durations";
import { isProvisional } from "../../model/cluster-id";
import { invalidRequest, noLeader } from "../../model/errors";
import {
  LOCK_WAIT_MS_MAX,
  TIMEOUT_MS_DEFAULT,
  TIMEOUT_MS_MAX,
  TIMEOUT_MS_MIN,
  TXN_CONDITIONS_MAX,
} from "../../model/limits";
import type { Consistency } from "../../model/request";
import {
  ALWAYS,
  IF_ABSENT,
  IF_PRESENT,
  ifRevision,
  type Precondition,
  unlessRevision,
} from "../../model/single-key";
import { type LeaseId, leaseId, type Revision, revision } from "../../model/types";
import type { CallOptions, Credentials, NodeFacts } from "../../service/service";
import {
  LEASE_RULE,
  REVISION_RULE,
  type ReadQuery,
  TIMEOUT_RULE,
  WAIT_RULE,
} from "../request-schemas";
import { pathOf } from "./origins";

/** What the hooks remember of each request; Elysia copies it for each. */
export const requestState: {
  startedAtMs: number;
  origin: string | null;
  credentials: Credentials;
} = {
  /** By the monotonic clock of the API. */
  startedAtMs: 0,
  origin: null,
  credentials: {},
};

/** U+FFFD as Bun puts it into a URL: escaped, or as it is where the request has no `Host`. */
const REPLACED = /%EF%BF%BD|\ufffd/;

/**
 * Refuses a URL that may have had bytes that are not UTF-8. Bun's server replaces them by U+FFFD,
 * which would make different keys one. It escapes in capitals; small letters are the client's own.
 * **Errors**: `invalid_request`.
 */
export function assertUtf8Url(url: string): void {
  if (!REPLACED.test(url)) return;
  const mend = "percent-encode UTF-8, and U+FFFD as %ef%bf%bd";
  throw invalidRequest(`the URL has bytes that are not UTF-8, or U+FFFD; ${mend}`);
}

/**
 * The request with a URL in which Elysia finds the path, null where it does already. Elysia looks
 * for it behind 11 characters. `http://kv/get/a` has fewer before it, and the URL of a request by
 * HTTP/1.0 without `Host` is the path alone.
 */
export function withFullUrl(request: Request): Request | null {
  const { url } = request;
  const start = url.startsWith("/") ? 0 : url.lastIndexOf("/", 10);
  return start > 0 && start < 8
    ? null
    : new Request(`http://localhost${url.slice(start)}`, request);
}

/** Names that a query may give more than once, by the path. */
const REPEATED: Readonly<Record<string, readonly string[]>> = { "/v1/watch": ["key", "prefix"] };

/** The query of a URL, with every value of a name that is repeated. */
export const queryOf = (url: string): URLSearchParams => {
  const start = url.indexOf("?");
  return new URLSearchParams(start < 0 ? "" : url.slice(start));
};

/**
 * Refuses queries that parsers read in different ways: a name given twice, an escape that is not
 * UTF-8. **Errors**: `invalid_request`.
 */
export function assertPlainQuery(url: string): void {
  const start = url.indexOf("?");
  if (start < 0 || isOnePlainPair(url, start + 1)) return;
  const seen = new Set<string>();
  for (const pair of url.slice(start + 1).split("&")) {
    if (pair === "") continue;
    const [name = "", ...value] = pair.split("=");
    const decoded = decode(name);
    decode(value.join("="));
    if (decoded === "") throw invalidRequest("a query parameter has no name");
    if (seen.has(decoded) && !REPEATED[pathOf(url)]?.includes(decoded)) {
      throw invalidRequest(`the query gives ${decoded} twice`);
    }
    seen.add(decoded);
  }
}

/** Whether a query is as most requests have it, `timeout=1800ms`: all parsers read that alike. */
const isOnePlainPair = (url: string, start: number): boolean =>
  !url.includes("&", start) && !url.includes("%", start) && url[start] !== "=";

function decode(escaped: string): string {
  try {
    return decodeURIComponent(escaped);
  } catch {
    throw invalidRequest(`the query has an escape that is not UTF-8: ${escaped}`);
  }
}

/** Reads how long a request may take. **Errors**: `invalid_request`. */
export function readTimeoutMs(timeout: string | undefined): number {
  if (timeout === undefined) return TIMEOUT_MS_DEFAULT;
  const timeoutMs = parseDurationMs(timeout);
  if (timeoutMs === null || timeoutMs < TIMEOUT_MS_MIN || timeoutMs > TIMEOUT_MS_MAX) {
    throw invalidRequest(TIMEOUT_RULE);
  }
  return timeoutMs;
}

export const callOptions = (query: { readonly timeout?: string | undefined }): CallOptions => ({
  timeoutMs: readTimeoutMs(query.timeout),
});

/** Reads how long a request may wait for a lock. **Errors**: `invalid_request`. */
export function readWaitMs(wait = "0ms"): number {
  const waitMs = parseDurationMs(wait);
  if (waitMs !== null && waitMs <= LOCK_WAIT_MS_MAX) return waitMs;
  throw invalidRequest(WAIT_RULE);
}

/** Reads a number whose text the schema has let through. **Errors**: `invalid_request`. */
export function readWholeNumber(digits: string, rule: string): number {
  const number = Number(digits);
  if (Number.isSafeInteger(number)) return number;
  throw invalidRequest(rule);
}

/** Likewise for a lease's number, which has up to 64 bits. **Errors**: `invalid_request`. */
export function readLease(digits: string): LeaseId {
  const number = BigInt(digits);
  if (number < 2n ** 64n) return leaseId(number);
  throw invalidRequest(LEASE_RULE);
}

type ReadQueryValues = Partial<(typeof ReadQuery)["static"]>;

export const readConsistency = (query: ReadQueryValues): Consistency =>
  query.consistency ?? "linearizable";

/** Returns null for the current revision. **Errors**: `invalid_request`. */
export const readRevision = (query: ReadQueryValues): Revision | null =>
  query.revision === undefined ? null : revision(readWholeNumber(query.revision, REVISION_RULE));

/**
 * Refuses a request whose `X-Balsa-Cluster` names another cluster, because a client that mixes the
 * endpoints of two clusters would write to both. **Errors**: `invalid_request`; `no_leader` while
 * a restored node does not know the final id of its cluster.
 */
export function assertCluster(headers: Headers, node: NodeFacts): void {
  const wanted = headers.get("x-balsa-cluster");
  if (wanted === null) return;
  const { clusterId } = node.status.vitals();
  if (isProvisional(clusterId)) {
    throw noLeader("this node has not finished its restore yet");
  }
  if (wanted !== clusterId) {
    throw invalidRequest(`this node belongs to cluster ${clusterId}, not to ${wanted}`);
  }
}

/**
 * The weight of `name` in a list such as `Accept`; null if it is not listed.
 * **Source**: RFC 9110, section 12.4.2.
 */
export function weightOf(list: string, name: string): number | null {
  for (const item of list.toLowerCase().split(",")) {
    const [range, ...parameters] = item.split(";").map((part) => part.trim());
    if (range !== name) continue;
    const weight = parameters.find((parameter) => parameter.startsWith("q="));
    return weight === undefined ? 1 : Number(weight.slice(2));
  }
  return null;
}

/** Whether the client accepts `type` and does not prefer JSON. */
export function wantsType({ headers }: Request, type: string): boolean {
  const accept = headers.get("accept");
  if (accept === null) return false;
  const ranges = ["application/json", "application/*", "*/*"];
  const weight = weightOf(accept, type) ?? 0;
  const json = ranges.map((range) => weightOf(accept, range)).find((found) => found !== null);
  return weight > 0 && weight >= (json ?? 0);
}

/**
 * Whether `If-None-Match` lists `tag`, weak or not: then the client has the newest answer.
 * **Source**: RFC 9110, section 13.1.2.
 */
export function hasTag({ headers }: Request, tag: string): boolean {
  const held = headers.get("if-none-match");
  return held !== null && (held === "*" || (held.match(/"[^"]*"/g)?.includes(tag) ?? false));
}

export interface WriteRequest {
  readonly credentials: Credentials;
  readonly request: Request;
  readonly query: { readonly timeout?: string | undefined };
}

export const writeOptions = ({ query, request }: WriteRequest): CallOptions => ({
  timeoutMs: readTimeoutMs(query.timeout),
  bodyBytes: Number(request.headers.get("content-length")),
  connection: request,
});

/** A key's `mod_revision` in quotes, as `ETag` gives it. */
const TAG = '"[1-9][0-9]{0,15}"';
/** `*`, or a list. **Source**: RFC 9110, section 5.6.1.2: empty elements are passed over. */
const listOf = (tag: string): string =>
  `^(?:\\*|(?:\\s*,)*\\s*${tag}(?:(?:\\s*,)+\\s*${tag})*(?:\\s*,)*)$`;
/** The forms of `If-Match` and, in writes, of `If-None-Match`, which also takes weak tags. */
export const IF_MATCH_PATTERN = listOf(TAG);
export const IF_NONE_MATCH_PATTERN = listOf(`(?:W/)?${TAG}`);
const ifMatchForm = new RegExp(IF_MATCH_PATTERN);
const ifNoneMatchForm = new RegExp(IF_NONE_MATCH_PATTERN);

/** **Source**: RFC 9110, sections 13.1.1 and 13.1.2. */
export function readCondition(headers: Headers): Precondition {
  const ifMatch = headers.get("if-match");
  const ifNoneMatch = headers.get("if-none-match");
  if (ifMatch !== null && ifNoneMatch !== null) {
    throw invalidRequest("If-Match and If-None-Match exclude each other");
  }
  if (ifNoneMatch !== null) {
    if (ifNoneMatch === "*") return IF_ABSENT;
    return unlessRevision(...readTags("If-None-Match", ifNoneMatch, ifNoneMatchForm));
  }
  if (ifMatch === null) return ALWAYS;
  return ifMatch === "*" ? IF_PRESENT : ifRevision(...readTags("If-Match", ifMatch, ifMatchForm));
}

function readTags(header: string, tags: string, form: RegExp): readonly Revision[] {
  const numbers = form.test(tags) ? (tags.match(/[0-9]+/g) ?? []).map(Number) : [];
  const isSafe = numbers.length > 0 && numbers.every(Number.isSafeInteger);
  if (isSafe && numbers.length <= TXN_CONDITIONS_MAX) return [...new Set(numbers)].map(revision);
  const weak = header === "If-Match" ? ", none of them weak" : "";
  throw invalidRequest(
    `${header} must be * or 1 to ${TXN_CONDITIONS_MAX} tags such as "42"${weak}: a key's ` +
      "mod_revision in double quotes, as the ETag of GET /v1/kv/{key} has it",
  );
}
