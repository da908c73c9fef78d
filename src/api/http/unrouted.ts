/** Answers requests that match no route: unknown paths, wrong methods, empty keys, preflights. */
import { invalidRequest, type RequestError, refused } from "../../model/errors";
import { pathOf, preflightHeaders } from "./origins";
import { nothingAt } from "./problem";
import type { Replies } from "./replies";

interface Route {
  readonly method: string;
  /** With parameters as `:name`. */
  readonly path: string;
}

export class Unrouted {
  private routes: readonly Route[] = [];

  constructor(private readonly replies: Replies) {}

  /** To be called once all routes are registered. */
  learn(routes: readonly Route[]): void {
    this.routes = routes;
  }

  /**
   * Escapes the slashes in the path's key, so that a route matches. Returns null if the path has no
   * such key.
   */
  withKeyEscaped(request: Request): Request | null {
    const path = pathOf(request.url);
    const { path: pattern = "" } =
      this.routes.find((route) => NAMED.test(route.path) && isBelow(route.path, path)) ?? {};
    const start = startOf(pattern).length;
    if (!path.includes("/", start) || pattern === "") return null;
    const key = path.slice(start).replaceAll("/", "%2F");
    const query = request.url.slice(request.url.indexOf(path) + path.length);
    const { origin } = new URL(request.url, "http://localhost");
    return new Request(`${origin}${path.slice(0, start)}${key}${query}`, request);
  }

  answer(request: Request): Response {
    const path = pathOf(request.url);
    const methods = this.methodsOf(path);
    if (request.method === "OPTIONS" && methods !== null) {
      const headers = preflightHeaders(methods);
      return this.replies.body(null, { type: "text/plain", status: 204, headers });
    }
    return this.replies.problem(this.explain(request.method, path, methods), request);
  }

  private explain(method: string, path: string, methods: string | null): RequestError {
    if (methods !== null) {
      const facts = { allow: methods, outcome: null };
      return refused("method_not_allowed", `${path} takes ${methods}, not ${method}`, facts);
    }
    const takesKey = this.routes.some((route) => route.path === `${path}:key`);
    return takesKey
      ? invalidRequest("the path's key is empty; a key has at least one byte")
      : nothingAt(path);
  }

  /** The methods of a path for `Allow`; null if there is no such path. */
  private methodsOf(path: string): string | null {
    const methods = this.routes.filter((route) => matches(route.path, path)).map(withHead);
    return methods.length === 0 ? null : [...methods.flat(), "OPTIONS"].join(", ");
  }
}

/** Routes whose last part is a text of the user's. */
const NAMED = /:(?:key|name)$/;
const startOf = (pattern: string): string => pattern.replace(NAMED, "");

/** Whether `path` begins as `pattern` does, before its last part. */
const isBelow = (pattern: string, path: string): boolean => path.startsWith(startOf(pattern));

const withHead = ({ method }: Route): readonly string[] =>
  method === "GET" ? ["GET", "HEAD"] : [method];

/** Whether `path` matches `pattern`, whose parameters stand for one segment that is not empty. */
function matches(pattern: string, path: string): boolean {
  const wanted = pattern.split("/");
  const given = path.split("/");
  if (wanted.length !== given.length) return false;
  return wanted.every((segment, at) =>
    segment.startsWith(":") ? given[at] !== "" : segment === given[at],
  );
}
