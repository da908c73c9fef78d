/** The `WWW-Authenticate` header that every 401 response needs (RFC 9110, section 15.5.2). */

export const BEARER_CHALLENGE = 'Bearer realm="balsa"';
/** Basic comes first, because some clients read only the first challenge. */
const ALL_CHALLENGES = `Basic realm="balsa", charset="UTF-8", ${BEARER_CHALLENGE}`;

/**
 * Browsers are not offered Basic, because they would open a password dialog over the dashboard.
 * They send `Sec-Fetch-Dest` only to secure origins, but all name Gecko in `User-Agent`.
 */
export function challengeFor(headers: Headers): string {
  const isBrowser = headers.has("sec-fetch-dest") || headers.get("user-agent")?.includes("Gecko");
  return isBrowser ? BEARER_CHALLENGE : ALL_CHALLENGES;
}
