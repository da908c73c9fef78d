/** Who sends an HTTP request, as its headers show it. */
import type { Credentials } from "../../service/access";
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

/** What a request shows of who sends it. */
export function credentialsOf(request: Request, certificateName?: CertificateName): Credentials {
  const sent = request.headers.get("authorization");
  const token = sent === null ? undefined : AUTHORIZATION.exec(sent)?.[1];
  // A token counts more, and to find a connection's certificate takes a while.
  if (token !== undefined) return { token };
  return { certificate: certificateName?.(request), isUnreadable: sent !== null };
}
