/** What a node's certificates are: where they lie, what they hold, and when they end. */

/** Where a certificate is. */
export interface CertificatePaths {
  readonly cert: string;
  readonly key: string;
  /** The authorities whose certificates others must show; null where none is asked for. */
  readonly ca: string | null;
}

/** What the files hold, as PEM text. */
export interface Credentials {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string;
  /** Set together with `ca`; see `trusting`. */
  readonly allowPartialTrustChain?: true;
}

/**
 * TLS options that trust every certificate in `ca`, not only self-signed roots: an intermediate CA
 * can be a trust anchor (RFC 5280, section 6.1).
 */
export const trusting = (ca: string) => ({ ca, allowPartialTrustChain: true }) as const;

/**
 * PEM text with each block on lines of its own. Joined files leave byte order marks and lines
 * without an end in between, YAML indents them, and settings write `\\n` for the end of a line.
 */
export const tidyPem = (text: string): string =>
  text
    .replaceAll("\ufeff", "")
    .replaceAll("\\n", "\n")
    .replaceAll("----------", "-----\n-----")
    .replaceAll(/^[ \t]+/gm, "");

const PORTS = { api: "API", peer: "peer port" } as const;
export type CertificateUse = keyof typeof PORTS;

export interface CertificateTerm {
  readonly use: CertificateUse;
  /** The earliest expiry of the certificate and its CAs. **Units**: ms since the epoch. */
  readonly expiryMs: number;
  /** The subject of the CA that expires first; absent if the port's own certificate does. */
  readonly authority?: string | undefined;
  /** Why what its files hold now cannot take its place; null where it can, or is the same. */
  readonly flaw: string | null;
}

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** From how long before its end a certificate is warned of. **Units**: ms. */
const EXPIRY_TOLD_MS = 14 * DAY_MS;

export const portOf = (use: CertificateUse): string => PORTS[use];

export const isExpiring = ({ expiryMs }: CertificateTerm, wallMs: number): boolean =>
  expiryMs - wallMs < EXPIRY_TOLD_MS;

/** "the certificate for the API expires in 3 days". */
export function describeTerm(
  { authority, expiryMs, use }: Omit<CertificateTerm, "flaw">,
  wallMs: number,
): string {
  const leftMs = expiryMs - wallMs;
  const end = leftMs <= 0 ? "has expired" : `expires in ${describeSpan(leftMs)}`;
  const what = authority === undefined ? "certificate" : `CA certificate "${authority}"`;
  return `the ${what} for the ${PORTS[use]} ${end}`;
}

/** In whole days, or in hours where there is none left. */
function describeSpan(leftMs: number): string {
  const [unitMs, unit] = leftMs < DAY_MS ? [HOUR_MS, "hour"] : [DAY_MS, "day"];
  const count = Math.floor(leftMs / unitMs);
  return `${count === 0 ? "less than 1" : count} ${unit}${count > 1 ? "s" : ""}`;
}
