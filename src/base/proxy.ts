/** Finds the HTTP proxy that `fetch` implicitly takes from environment variables. */

/** Loopback addresses bypass proxies, which would resolve them to the proxy's own machine. */
const LOOPBACK = /^https?:\/\/(?:localhost|[^/:]+\.localhost|127(?:\.\d+){3}|\[::1\])(?::|\/|$)/;

export const isLoopback = (url: string): boolean => LOOPBACK.test(url);

export type Environment = Readonly<Record<string, string | undefined>>;

/** Returns the proxy that `environment` sets for `endpoint`, or null. It may hold a password. */
export function findProxy(environment: Environment, endpoint: string): string | null {
  if (isLoopback(endpoint)) return null;
  const { host, hostname, protocol } = new URL(endpoint);
  const variable = (name: string) => environment[name] || environment[name.toUpperCase()] || "";
  const proxy = variable(`${protocol.slice(0, -1)}_proxy`) || variable("all_proxy");
  const isExcluded = variable("no_proxy")
    .split(/[\s,]+/)
    .map((entry) => entry.replace(/^\*?\./, ""))
    .some((entry) => entry === "*" || entry === host || `.${hostname}`.endsWith(`.${entry}`));
  return proxy === "" || isExcluded ? null : proxy;
}
