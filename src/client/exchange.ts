/** Performs one HTTP request, tracks whether it was sent, and checks that a node responded. */

import type { KnownCluster } from "./known-cluster";
import type { Staleness } from "./results";
import type { Fetch } from "./runtime";
import { describeResponse } from "./unexpected-server";

/** The media types of a node's non-streaming responses. */
const JSON_TYPES: readonly string[] = ["application/json", "application/problem+json"];

/** The response did not come from a Balsa node. The message describes it. */
export class UnexpectedServerError extends Error {
  override readonly name = "StrangerError";
  constructor(
    message: string,
    readonly status: number,
  ) {
    super(message);
  }
}

/** The server responds, but CORS prevents pages of `origin` from reading the response. */
export class CorsError extends Error {
  override readonly name = "ForeignPageError";
  constructor(readonly origin: string) {
    super(`CORS does not allow the origin ${origin}`);
  }
}

export interface ExchangeOptions {
  readonly fetch: Fetch;
  readonly readJson: (json: string) => unknown;
  /** The origin of the web page that the client runs in, or null outside a browser. */
  readonly pageOrigin: string | null;
  readonly cluster: KnownCluster;
  readonly signal: AbortSignal;
  /** Whether the request must never be sent twice. See `RetryPolicy`. */
  readonly isOnce: boolean;
  /** Whether the call is a read, for which the outcome of a failed attempt does not matter. */
  readonly isRead: boolean;
}

export class Exchange {
  /** Whether any part of the request may have been sent. */
  isSent = false;

  constructor(private readonly options: ExchangeOptions) {}

  /** Aborts when the attempt times out or its caller cancels it, even after the response began. */
  get signal(): AbortSignal {
    return this.options.signal;
  }

  /** Returns an exchange for a request that outlives this attempt. */
  withSignal(signal: AbortSignal): Exchange {
    return new Exchange({ ...this.options, signal });
  }

  /** Reads and parses a JSON body. Throws a `SyntaxError` if it is malformed. */
  async read(response: Response): Promise<unknown> {
    return this.options.readJson(await response.text());
  }

  /**
   * Sends a request and returns the node's response. Its body is JSON or, on success, of `type`.
   * Throws `UnexpectedServerError`, `CorsError` or any error of `fetch`. An invalid header throws a
   * `TypeError` and leaves `isSent` false.
   */
  async send(url: string, init: RequestInit, type?: string): Promise<Response> {
    const { cluster, fetch, isOnce, isRead, signal } = this.options;
    const headers = new Headers(init.headers);
    const isGet = (init.method ?? "GET") === "GET";
    // A node of another cluster then refuses a write before it is applied there.
    if (!isGet && cluster.id !== null) headers.set("x-balsa-cluster", cluster.id);
    // When a reused connection breaks, Bun resends GET, PUT and DELETE and reports only the second
    // attempt, which hides the outcome of the first. On a dedicated connection a request is sent
    // once.
    const needsOwnConnection = isOnce || !(isRead || isGet || init.method === "POST");
    // The node should close first, because the side that does holds its port in TIME_WAIT.
    if (needsOwnConnection) headers.set("connection", "close");
    this.isSent = true;
    // Nodes reject an uppercase %EF%BF%BD (U+FFFD), because it can also stand for invalid UTF-8.
    const sent = fetch(url.replaceAll("%EF%BF%BD", "%ef%bf%bd"), {
      ...init,
      headers,
      signal,
      // Nodes never redirect, and a write must not follow another server's redirect.
      redirect: "manual",
      ...(needsOwnConnection && { keepalive: false }),
    });
    const response = await sent.catch((thrown) => this.explain(thrown, new URL(url).origin));
    if (isNodeResponse(response, type)) return response;
    throw new UnexpectedServerError(await describeResponse(response), response.status);
  }

  /**
   * Rethrows the error of `fetch`, or throws a `CorsError`. Browsers hide the cause of a failure,
   * so this checks whether the server responds without CORS but not with it.
   */
  private async explain(thrown: unknown, endpoint: string): Promise<never> {
    const { cluster, fetch, pageOrigin, signal } = this.options;
    // An earlier response from this cluster proves that CORS is not the cause.
    if (pageOrigin === null || cluster.id !== null) throw thrown;
    const responds = (mode: "cors" | "no-cors") =>
      fetch(`${endpoint}/livez`, { mode, signal }).then(
        () => true,
        () => false,
      );
    if (!(await responds("no-cors")) || (await responds("cors"))) throw thrown;
    throw new CorsError(pageOrigin);
  }
}

function isNodeResponse({ headers, ok, status }: Response, type: string | undefined): boolean {
  const contentType = headers.get("content-type");
  // Bun rejects an oversized request with an empty response before the node sees it.
  if (contentType === null) return status === 413 || status === 431;
  const mediaType = contentType.split(";", 1)[0]?.trim().toLowerCase() ?? "";
  if (ok && type !== undefined) return mediaType === type;
  return (ok || status >= 400) && JSON_TYPES.includes(mediaType);
}

/** Parses the staleness header. Returns null for a linearizable read. */
export function parseStaleness({ headers }: Response): Staleness {
  const header = headers.get("x-balsa-staleness-ms");
  if (header === null) return null;
  const ageMs = Number(header);
  return Number.isFinite(ageMs) ? ageMs : "unknown";
}
