/**
 * Refuses requests of foreign web pages, which browsers mark: a page of another site has a foreign
 * `Origin`; one whose name was made to resolve to this node (DNS rebinding) has a foreign `Host`.
 */
import { isIpAddress, parseHostAndPort } from "../../base/addresses";
import { refused } from "../../model/errors";
import { PREFLIGHT_AGE_SECONDS } from "../../model/limits";
import type { Address } from "../../model/types";

/** Returns all addresses under which members' APIs are known at this time. */
export type KnownAddresses = () => readonly Address[];

/** What an operator accepts besides the cluster's own names and pages. */
export interface AllowedOrigins {
  /** Host names; `.example.com` stands for that name and all below it, `*` for every name. */
  readonly hosts: readonly string[];
  /** Origins as browsers write them; `*` stands for every page. */
  readonly origins: readonly string[];
}

/** Health checks and scrapers use the name of a service or load balancer that no member knows. */
const OPEN_PATHS = ["/livez", "/readyz", "/metrics"];

/** Admits programs, the cluster's own pages, and what the operator allows. */
export class OriginRule {
  /** The last `Host` that was an IP address or localhost; the next request mostly has the same. */
  private lastLiteralHost = "";

  constructor(
    private readonly known: KnownAddresses,
    private readonly allowed: AllowedOrigins = { hosts: [], origins: [] },
  ) {}

  /** Returns the request's `Origin`, null where it has none. **Errors**: `forbidden_origin`. */
  admit(request: Request): string | null {
    const host = request.headers.get("host") ?? hostOf(request.url);
    if (host !== this.lastLiteralHost) this.admitHost(host, request.url);
    const origin = request.headers.get("origin");
    if (origin !== null && !this.isAllowed(origin) && !isOwnOrigin(origin, host, this.known)) {
      throw refused(
        "forbidden_origin",
        `the Origin ${origin} is no member of this cluster; --allow-origin lets others in`,
      );
    }
    return origin;
  }

  private isAllowed(origin: string): boolean {
    const { origins } = this.allowed;
    return origins.includes("*") || origins.includes(origin);
  }

  private admitHost(text: string, url: string): void {
    const host = parseHostAndPort(text)?.host;
    if (host !== undefined && (host === "localhost" || isIpAddress(host))) {
      this.lastLiteralHost = text;
      return;
    }
    if (OPEN_PATHS.includes(pathOf(url))) return;
    const names = this.known().map((address) => parseHostAndPort(address)?.host);
    const isKnown =
      host !== undefined &&
      (names.includes(host) || this.allowed.hosts.some((allowed) => isWithin(host, allowed)));
    if (!isKnown) {
      throw refused(
        "forbidden_origin",
        `the Host ${text} is not an IP address, localhost or the name of a member, ` +
          "nor in --allowed-hosts",
      );
    }
  }
}

/** Whether `allowed` covers a host name. A dot at the end of a full name changes nothing. */
function isWithin(host: string, allowed: string): boolean {
  const name = host.replace(/\.$/, "");
  if (allowed.startsWith(".")) return `.${name}`.endsWith(allowed);
  return allowed === "*" || name === allowed;
}

/** The path of a request's URL, still percent-encoded, without query. */
export function pathOf(url: string): string {
  const start = url.startsWith("/") ? 0 : url.indexOf("/", url.indexOf("//") + 2);
  const end = url.indexOf("?", start);
  return end < 0 ? url.slice(start) : url.slice(start, end);
}

/** HTTP/1.0 needs no `Host`, and its URL is then only a path. */
const hostOf = (url: string): string => (url.startsWith("/") ? "localhost" : new URL(url).host);

/** Whether a page of `origin` was served by this node or another member. */
function isOwnOrigin(origin: string, host: string, known: KnownAddresses): boolean {
  const asked = authorityOf(origin);
  if (asked === null) return false;
  const { scheme, authority } = asked;
  const own = [host, ...known()].map((address) => authorityOf(`${scheme}://${address}`));
  return own.some((member) => member?.authority === authority);
}

const DEFAULT_PORTS: Readonly<Record<string, number>> = { http: 80, https: 443 };

/** Scheme, and host with port, of an origin as the Fetch standard writes it. */
function authorityOf(origin: string) {
  const [, scheme = "", rest = ""] = /^(https?):\/\/([^/?#@]+)$/.exec(origin) ?? [];
  const parsed = parseHostAndPort(rest);
  if (parsed === null) return null;
  return { scheme, authority: `${parsed.host} ${parsed.port ?? DEFAULT_PORTS[scheme]}` };
}

/** Lets a page of `origin` read the answer. */
export function allowOrigin(response: Response, origin: string): Response {
  response.headers.set("Access-Control-Allow-Origin", origin);
  response.headers.append("Vary", "Origin");
  response.headers.set(
    "Access-Control-Expose-Headers",
    "ETag, Location, Retry-After, X-Balsa-Cluster, X-Balsa-Node, X-Balsa-Leader, " +
      "X-Balsa-Term, X-Balsa-Revision, X-Balsa-Staleness-Ms",
  );
  return response;
}

/** What an `OPTIONS` answer says besides `allowOrigin`; `allow` lists the methods. */
export const preflightHeaders = (allow: string): Readonly<Record<string, string>> => ({
  Allow: allow,
  "Access-Control-Allow-Methods": allow,
  "Access-Control-Allow-Headers":
    "Authorization, Content-Type, If-Match, If-None-Match, Idempotency-Key, Last-Event-ID, " +
    "X-Balsa-Cluster",
  "Access-Control-Max-Age": `${PREFLIGHT_AGE_SECONDS}`,
});
