/** Who sends an HTTP request, as its headers show it. */
import type { Credentials } from "../../service/service";
import { ASSET_PATH } from "../dashboard/assets";
import { pathOf } from "./origins";

/** What says nothing of the cluster or its keys: health, the page itself, what routes there are. */
const OPEN_PATH = new RegExp(`^(?:/livez$|/readyz$|/$|/openapi$|/openapi/|${ASSET_PATH})`);

/** Whether a request needs no account. Browsers send none before they ask for real. */
export const isOpen = ({ method, url }: Request): boolean =>
  method === "OPTIONS" || OPEN_PATH.test(pathOf(url));

/** The name in the certificate that a client has shown on its connection; null for none. */
export type CertificateName = (request: Request) => string | null;

/** Source: RFC 6750 for tokens, RFC 7617 for names with passwords. */
const AUTHORIZATION = /^(?:bearer|basic) +(\S+)$/i;

/** Reads the credentials on first use, because most clusters never look at them. */
export class RequestCredentials implements Credentials {
  constructor(
    private readonly request: Request,
    private readonly certificateName: CertificateName | undefined,
  ) {}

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
