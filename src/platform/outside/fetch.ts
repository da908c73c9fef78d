/** A `fetch` that resolves names itself, because Bun's lookups share the pool of the log. */
import { once } from "node:events";
import { connect, isIP } from "node:net";
import { findProxy } from "../../base/proxy";
import { HostResolver } from "./host-resolver";

type Init = Omit<BunFetchRequestInit, "redirect"> & { readonly signal: AbortSignal };

const resolver = new HostResolver();
/** For each origin with several addresses, the one that has last accepted a connection. */
const preferred = new Map<string, string>();

/**
 * Like `fetch`, but it follows no redirect, which could send credentials or a backup to another
 * host. It uses the proxy of the environment, unless `given.proxy` is false.
 */
export async function fetchOutside(url: URL, given: Init): Promise<Response> {
  const init = { ...given, redirect: "manual" } as const;
  const proxy = init.proxy === false ? null : findProxy(process.env, url.href);
  const next = proxy === null ? url : URL.parse(proxy.includes("://") ? proxy : `http://${proxy}`);
  if (next === null) throw invalidProxy();
  if (isIP(next.hostname) !== 0 || next.hostname.startsWith("[")) {
    return fetch(url, { ...init, proxy: proxy === null ? false : next.href });
  }
  // Bun verifies a proxy's certificate against its URL, so it must look up that name itself. That
  // happens in the pool, and therefore only after a lookup has just succeeded.
  const isTlsProxy = proxy !== null && next.protocol === "https:";
  try {
    const resolved = await withAddress(next, init.signal, isTlsProxy);
    if (proxy === null) {
      const headers = new Headers(init.headers);
      headers.set("host", url.host);
      // The certificate is verified against `serverName`.
      const tls = { ...init.tls, serverName: url.hostname };
      return await fetch(resolved, { ...init, headers, proxy: false, tls });
    }
    return await fetch(url, { ...init, proxy: (isTlsProxy ? next : resolved).href });
  } catch (error) {
    preferred.delete(next.origin);
    // An `@` after the host means that the host in the error is probably a part of the credentials.
    const isMisread = proxy !== null && `${next.pathname}${next.search}${next.hash}`.includes("@");
    throw isMisread ? invalidProxy() : error;
  }
}

/** The message omits the URL, which may hold a password. */
function invalidProxy(): Error {
  const advice = "remove any quotes, and percent-encode /, ? and # in its user and password";
  const message = `the proxy in http_proxy, https_proxy or all_proxy is not a valid URL: ${advice}`;
  return Object.assign(new Error(message), { code: "InvalidProxy" });
}

/** Replaces the host name of `url` with one of its addresses. */
async function withAddress(url: URL, signal: AbortSignal, mustBeFresh: boolean): Promise<URL> {
  signal.throwIfAborted();
  const aborted = once(signal, "abort").then(() => Promise.reject(signal.reason));
  const addresses = await Promise.race([resolver.resolve(url.hostname, mustBeFresh), aborted]);
  if (addresses.length === 0) {
    throw Object.assign(new Error(`${url.hostname} was not found`), { code: "ENOTFOUND" });
  }
  const address =
    addresses.find((one) => addresses.length === 1 || one === preferred.get(url.origin)) ??
    (await Promise.race([findReachable(addresses, url), aborted]));
  preferred.set(url.origin, address);
  const resolved = new URL(url);
  resolved.hostname = isIP(address) === 6 ? `[${address}]` : address;
  return resolved;
}

/** Connects to all addresses at once, so that one that drops packets causes no delay. */
async function findReachable(addresses: readonly string[], url: URL): Promise<string> {
  const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
  const attempts = addresses.map((host) => ({ host, socket: connect({ host, port }) }));
  try {
    return await Promise.any(
      attempts.map(({ host, socket }) => once(socket, "connect").then(() => host)),
    );
  } catch (error) {
    throw error instanceof AggregateError ? error.errors[0] : error;
  } finally {
    for (const { socket } of attempts) socket.destroy();
  }
}
