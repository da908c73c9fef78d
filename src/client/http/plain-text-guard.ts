/**
 * Withholds the token of a client that has fallen back to plain text from ports that expect TLS.
 * An origin gets the token only after it has responded to a plain request without one.
 */
import { mayBeMocked } from "./interception";
import type { HttpRequest, ResponseHead, Transport } from "./transport";

const PROBE = {
  method: "GET",
  headers: {},
  body: undefined,
  isOnce: false,
  isRead: true,
  endsLastLease: false,
} as const satisfies Partial<HttpRequest>;

/** Bad Request, Upgrade Required, and nginx's status for plain text on a TLS port. */
const TLS_REQUIRED: readonly number[] = [400, 426, 497];

/**
 * A proxy that requires TLS rejects or redirects plain text, and one in front of a TLS
 * port reports 5xx. Other errors come from a plain proxy that does not expose the probe's path.
 */
const acceptsPlainText = ({ ok, status }: ResponseHead): boolean =>
  ok || (status >= 400 && status < 500 && !TLS_REQUIRED.includes(status));

export class PlainTextGuard {
  private readonly plainOrigins = new Set<string>();

  allows(origin: string): boolean {
    return this.plainOrigins.has(origin);
  }

  /** Probes through `anonymous` first. If the probe fails, the request fails in the same way. */
  protect(authorized: Transport, anonymous: Transport): Transport {
    const probeAndSend = async (origin: string, url: string, request: HttpRequest) => {
      const response = await anonymous(`${origin}/livez`, { ...request, ...PROBE });
      if (!acceptsPlainText(response)) return response;
      await response.text();
      this.plainOrigins.add(origin);
      return authorized(url, request);
    };
    return (url, request) => {
      const { origin } = new URL(url);
      // A mock expects no probe.
      if (this.allows(origin) || mayBeMocked()) return authorized(url, request);
      return probeAndSend(origin, url, request);
    };
  }
}
