/** Extracts the credentials from an HTTP request. */
import type { Credentials } from "../../service/service";
import { ASSET_PATH, PLAYGROUND_PATH } from "../dashboard/assets";
import { urlPath } from "./origins";

/** Paths that reveal nothing about the cluster or its keys: health, web pages, OpenAPI. */
const OPEN_PATH = new RegExp(
  `^(?:/livez$|/readyz$|/$|/openapi$|/openapi/|${ASSET_PATH}|${PLAYGROUND_PATH}(?:/|$))`,
);

/** Whether the routes at `path` need no authentication. */
export const isPublicPath = (path: string): boolean => OPEN_PATH.test(path);

/** Whether a request needs no authentication. CORS preflights never carry credentials. */
export const isPublicRequest = ({ method, url }: Request): boolean =>
  method === "OPTIONS" || isPublicPath(urlPath(url));

/** Returns the common name of the connection's client certificate, or null if it has none. */
export type CertificateName = (request: Request) => string | null;

/** Returns the remote address of a request's connection, or null once it has closed. */
export type RemoteAddress = (request: Request) => string | null;

/** Bearer tokens (RFC 6750) and Basic authentication (RFC 7617). */
const AUTHORIZATION = /^(?:bearer|basic) +(\S+)$/i;

/** Reads the credentials lazily, because they are not needed while authentication is off. */
export class RequestCredentials implements Credentials {
  #address: string | undefined;

  constructor(
    private readonly request: Request,
    private readonly certificateName: CertificateName | undefined,
    private readonly remoteAddress?: RemoteAddress,
  ) {}

  get address(): string | undefined {
    this.#address ??= this.remoteAddress?.(this.request) ?? undefined;
    return this.#address;
  }

  get token(): string | undefined {
    const header = this.request.headers.get("authorization");
    return header === null ? undefined : AUTHORIZATION.exec(header)?.[1];
  }

  /** A token takes precedence, and looking up a connection's certificate is slow. */
  get certificate(): string | null | undefined {
    return this.token === undefined ? this.certificateName?.(this.request) : undefined;
  }

  get isUnreadable(): boolean {
    return this.token === undefined && this.request.headers.has("authorization");
  }
}
