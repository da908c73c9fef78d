/**
 * Where a token or a password may be sent. The client, the command and the dashboard share this
 * rule:
 *
 * 1. A credential travels unencrypted only to loopback, or to an endpoint that was given with
 *    `http://`.
 * 2. It follows an address that a node advertises only over verified TLS, or if the user has named
 *    that address. Behind a tunnel or a published port, it can belong to any other program.
 *
 * The client itself contacts only its endpoints, and follows no redirect.
 */
import { isLoopback } from "../../base/proxy";
import { parseEndpoint } from "./endpoints";

/** Whether `endpoint`, as the user spelled it, has no scheme and is on another machine. */
export function needsTls(endpoint: string): boolean {
  const origin = parseEndpoint(endpoint);
  return origin !== null && !isLoopback(origin) && !endpoint.includes("://");
}

export interface Trust {
  readonly hasToken: boolean;
  /** The origins that the user has named. */
  readonly named: readonly string[];
  /** Whether the certificates of servers are verified. */
  readonly verifiesTls: boolean;
}

/** Whether the `advertised` origin may be contacted. It has the scheme of the advertising node. */
export const mayFollow = (advertised: string, { hasToken, named, verifiesTls }: Trust): boolean =>
  !hasToken ||
  (verifiesTls && advertised.startsWith("https:")) ||
  named.some((origin) => origin === parseEndpoint(advertised));
