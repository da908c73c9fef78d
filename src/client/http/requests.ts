/** Builds HTTP requests and parses their responses. */

import { messageOf } from "../../base/thrown";
import { isObject, shape } from "../model/checks";
import type { Staleness } from "../model/results";
import type { Attempt, Reply } from "./call";
import { invalidRequestError } from "./error-mapping";
import { parseStaleness, UnexpectedServerError } from "./exchange";
import type { HttpResponse } from "./transport";

export interface ApiRequest {
  /** Default: GET. */
  readonly method?: "POST" | "PUT" | "DELETE";
  readonly path: string;
  /** Undefined parameters are omitted. */
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent as JSON. */
  readonly json?: unknown;
  /** Sent unchanged. */
  readonly body?: string | Uint8Array<ArrayBuffer>;
  /** True for the few routes that accept no `timeout` parameter. */
  readonly isUntimed?: boolean;
}

/** Returns the URL path of a key. Throws `invalid_request` if no URL can hold the key. */
export const keyPath = (key: string): string => pathWith("/v1/kv/", key);

/** Appends the URL-encoded `key` to the path `start`, with the same validation as `keyPath`. */
export function pathWith(start: string, key: string): string {
  checkKey(key);
  checkPathSegment(key);
  return start + encodeURIComponent(key);
}

/** Throws `invalid_request` unless `key` is a string that UTF-8 can encode, and not empty. */
export function checkKey(key: string): void {
  if (typeof key !== "string")
    throw invalidRequestError(`the key is ${typeof key}; it must be a string`);
  if (key === "") throw invalidRequestError("the key is empty; a key has at least one byte");
  if (!key.isWellFormed()) throw invalidRequestError("the key has an unpaired surrogate");
}

/** URL parsers treat these keys as relative path segments, even when they are escaped. */
export function checkPathSegment(key: string): void {
  if (key === "." || key === "..")
    throw invalidRequestError(`the key ${key} cannot be used in a URL`);
}

/**
 * Returns a function that sends `request` and parses the JSON response. It encodes `json` at once,
 * so every attempt sends the same body. Throws `invalid_request` if that is not possible.
 */
export function jsonRequest(request: ApiRequest): (attempt: Attempt) => Promise<Reply> {
  const { headers, isUntimed, json, method = "GET", path, query } = request;
  const body = json === undefined ? request.body : encodeJson(json);
  return async ({ endpoint, exchange, timeout }) => {
    const parameters = isUntimed ? query : { timeout, ...query };
    const response = await exchange.send(endpoint + path + formatQuery(parameters), {
      method,
      headers: { ...(json !== undefined && { "content-type": "application/json" }), ...headers },
      ...(body !== undefined && { body }),
    });
    if (!response.ok) return { data: null, error: await readErrorBody(response), response };
    return { data: await exchange.read(response), error: null, response };
  };
}

function encodeJson(json: unknown): string {
  try {
    return JSON.stringify(json);
  } catch (error) {
    throw invalidRequestError(`the request cannot be sent: ${messageOf(error)}`);
  }
}

function formatQuery(query: ApiRequest["query"] = {}): string {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`],
  );
  return pairs.length === 0 ? "" : `?${pairs.join("&")}`;
}

/** Reads an error body as JSON, or as text if a server other than Balsa sent it. */
export async function readErrorBody(response: HttpResponse): Promise<unknown> {
  const text = await response.text();
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

export interface OpenedStream {
  readonly endpoint: string;
  /** The value of the `numberHeader` header. */
  readonly number: number;
  readonly staleness: Staleness;
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>>;
}
export const streamShape = shape<OpenedStream>(isObject);

interface StreamRequest {
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The media type of the stream. */
  readonly type: string;
  /** A numeric header that distinguishes a node's stream from another server's response. */
  readonly numberHeader: string;
}

/** Opens a stream without reading its body. */
export async function openStream(
  { endpoint, exchange }: Attempt,
  { headers = {}, numberHeader, path, type }: StreamRequest,
): Promise<Reply> {
  const response = await exchange.send(endpoint + path, { headers }, type);
  const { body } = response;
  if (!response.ok) return { data: null, error: await readErrorBody(response), response };
  const number = Number(response.headers.get(numberHeader) || Number.NaN);
  if (!Number.isSafeInteger(number) || number < 0) {
    await body?.cancel();
    throw new UnexpectedServerError(
      `${response.status} with unexpected ${type} content`,
      response.status,
    );
  }
  const staleness = parseStaleness(response);
  return { data: body && { endpoint, number, staleness, body }, error: null, response };
}
