/** The defaults of a client that is created without endpoints. */
import { LOCAL_ENDPOINTS } from "./endpoints";
import type { ClientOptions } from "./options";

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
    endpoints: (BALSA_ENDPOINTS || LOCAL_ENDPOINTS).split(","),
    token: options.token ?? (BALSA_TOKEN || undefined),
  };
}
