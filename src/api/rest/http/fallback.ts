/** Handles requests that match no route: unknown paths, wrong methods, empty keys, preflights. */
import { invalidRequest, type RequestError, refused } from "../../../model/errors";
import { preflightHeaders, urlPath } from "./origins";
import { pathNotFound } from "./problem";
import type { Replies } from "./replies";

export interface Route {
  readonly method: string;
  /** The path pattern, with parameters written as `:name`. */
  readonly path: string;
}

export class FallbackHandler {
  private routes: readonly Route[] = [];

  constructor(private readonly replies: Replies) {}

  /** Call this once all routes are registered. */
  setRoutes(routes: readonly Route[]): void {
    this.routes = routes;
  }

  respond(request: Request): Response {
    const path = urlPath(request.url);
    const methods = this.allowedMethods(path);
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
      : pathNotFound(path);
  }

  /** Returns the `Allow` header for a path, or null if the path is unknown. */
  private allowedMethods(path: string): string | null {
    const methods = this.routes.filter((route) => matches(route.path, path)).map(withHead);
    return methods.length === 0 ? null : [...methods.flat(), "OPTIONS"].join(", ");
  }
}

const withHead = ({ method }: Route): readonly string[] =>
  method === "GET" ? ["GET", "HEAD"] : [method];

/** Whether `path` matches `pattern`. Each parameter matches one non-empty segment. */
function matches(pattern: string, path: string): boolean {
  const expected = pattern.split("/");
  const given = path.split("/");
  if (expected.length !== given.length) return false;
  return expected.every((segment, at) =>
    segment.startsWith(":") ? given[at] !== "" : segment === given[at],
  );
}
