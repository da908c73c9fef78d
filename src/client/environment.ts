/** The defaults of a client that is created without endpoints. */

import type { ClientOptions } from "./arguments/options";
import { LOCAL_ENDPOINTS, parseEndpoint } from "./http/endpoints";

/** Browsers have no `process`. */
interface Globals {
  readonly process?: { readonly env?: Readonly<Record<string, string | undefined>> };
}

/**
 * Takes the endpoints and the token from the environment, unless the options have `endpoints`. The
 * token belongs to the environment's cluster, so it is never sent to other endpoints.
 */
export function withEnvironment(options: ClientOptions): ClientOptions {
  // `endpoints: undefined` is usually a missing setting, and must not select the local cluster.
  if (typeof options !== "object" || options === null || Array.isArray(options)) return options;
  if ("endpoints" in options) return options;
  const { BALSA_ENDPOINTS, BALSA_TOKEN } = (globalThis as Globals).process?.env ?? {};
  return {
    ...options,
    endpoints: splitEndpoints(BALSA_ENDPOINTS || LOCAL_ENDPOINTS),
    token: options.token ?? (BALSA_TOKEN || undefined),
  };
}

/** Throws a `TypeError` that names the variable, because the caller has passed no endpoints. */
function splitEndpoints(text: string): readonly string[] {
  const endpoints = text.split(",");
  const invalid = endpoints.find((endpoint) => parseEndpoint(endpoint) === null);
  if (invalid === undefined) return endpoints;
  // The text is not repeated if it may contain a password.
  const detail = text.includes("@")
    ? "an endpoint must not contain credentials: use BALSA_TOKEN"
    : `${JSON.stringify(invalid)} is not an endpoint such as 127.0.0.1:8081`;
  throw new TypeError(`BALSA_ENDPOINTS: ${detail}`);
}
