/** Rewrites the URLs that Elysia would route wrongly or not at all. */
import type { Route } from "./fallback";
import { pathStart, urlPath } from "./origins";

/** Elysia searches for the path of a URL from this position on. */
const ROUTED_PATH_START_MIN = 11;

/** Matches routes that end in a user-defined key or name. */
const KEY_PARAMETER = /:(?:key|name)$/;

/** Returns the starts of the paths whose whole remainder is a key or a name. */
export function keyPrefixesOf(routes: readonly Route[]): readonly string[] {
  const paths = routes.map(({ path }) => path).filter((path) => KEY_PARAMETER.test(path));
  return [...new Set(paths.map((path) => path.replace(KEY_PARAMETER, "")))];
}

/** Returns a rewritten URL, with which to dispatch the request again, or null if it needs none. */
export function routableUrl(url: string, keyPrefixes: readonly string[]): string | null {
  const start = pathStart(url);
  if (start < 0) return null;
  // Elysia would route `http://kv/get/metrics` to `/metrics`, because the host is short. The same
  // applies to HTTP/1.0 requests without `Host`, whose URL is only a path.
  if (start < ROUTED_PATH_START_MIN) return `http://localhost${url.slice(start)}`;
  const path = urlPath(url);
  const prefix = keyPrefixes.find((each) => path.startsWith(each));
  if (prefix === undefined || !path.includes("/", prefix.length)) return null;
  // A route parameter matches only one segment.
  const key = path.slice(prefix.length).replaceAll("/", "%2F");
  return `${url.slice(0, start)}${prefix}${key}${url.slice(start + path.length)}`;
}
