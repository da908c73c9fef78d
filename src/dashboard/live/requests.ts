/** Requests to a node over HTTP. */
import { readAnswer } from "../../base/json-parts";
import type { Problem } from "../answers";
import { authorization } from "./session";

export interface RequestOptions {
  readonly method?: "GET" | "POST" | "PUT" | "DELETE";
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly timeoutMs?: number;
}

/** The result of one or more requests. */
export type Result<Body> = { readonly kind: "ok"; readonly body: Body } | Failure;

export type Answer<Body> =
  | { readonly kind: "ok"; readonly body: Body; readonly node: number | null }
  | Failure;

type Failure =
  | { readonly kind: "problem"; readonly problem: Problem }
  /** No answer: the outcome of a write is unknown. */
  | { readonly kind: "unanswered" };

/** Longer than the node's own time limit, so that its answer arrives. */
const TIMEOUT_MS = 6_000;

/** Sends one request to the node at `origin`; an empty `origin` is the page's own. */
export async function ask<Body>(
  origin: string,
  path: string,
  { timeoutMs = TIMEOUT_MS, ...asked }: RequestOptions = {},
): Promise<Answer<Body>> {
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    // In capitals a node cannot tell U+FFFD from bytes that were not UTF-8, and refuses both.
    const url = `${origin}${path.replaceAll("%EF%BF%BD", "%ef%bf%bd")}`;
    const headers = { ...asked.headers, ...authorization() };
    const response = await fetch(url, { ...asked, headers, signal, cache: "no-store" });
    if (!response.ok) return { kind: "problem", problem: await problemOf(response) };
    const body = readAnswer(await response.text()) as Body;
    const node = Number(response.headers.get("x-balsa-node"));
    return { kind: "ok", body, node: node > 0 ? node : null };
  } catch {
    // No connection, too late, or cut off in the middle: in each case there is no answer.
    return { kind: "unanswered" };
  }
}

/** The problem in a response. The HTTP server below the application refuses without a body. */
async function problemOf(response: Response): Promise<Problem> {
  if (response.headers.get("content-type") === "application/problem+json") return response.json();
  const { status } = response;
  const detail = status === 413 ? "the body is too large" : `the answer has status ${status}`;
  return {
    ...{ type: "about:blank", title: "Refused", status, detail, code: "unknown" },
    ...{ retryable: false, outcome: null },
  };
}

/** Browsers remove the path segments `.` and `..`, also if they are percent-encoded. */
export const fitsInPath = (name: string): boolean => name !== "." && name !== "..";

/** Makes it safe to send a write again. `randomUUID` needs a secure context, which HTTP is not. */
export const newIdempotencyKey = (): string =>
  [...crypto.getRandomValues(new Uint8Array(16))]
    .map((byte) => byte.toString(16).padStart(2, "0"))
    .join("");
