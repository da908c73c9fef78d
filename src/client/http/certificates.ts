/** Validates the TLS options of a client. */
import { normalizePem, trustOptions } from "../../base/certificates";

/** TLS certificates as PEM text. */
export interface Certificates {
  /** Certificate authorities to trust instead of the runtime's defaults. */
  readonly ca?: string | undefined;
  /** The client's own certificate and its private key. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

const CERTIFICATE = /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/;
/** The PEM header of each option, and its description for error messages. */
const FORMS = {
  ca: [CERTIFICATE, "certificates"],
  cert: [CERTIFICATE, "a certificate"],
  key: [/-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----/, "a private key"],
} as const;

/**
 * Returns the TLS options, or null if none is set. Throws a `TypeError` for malformed PEM, which
 * would otherwise appear only as repeated connection failures.
 */
export function parseTlsOptions({ ca, cert, key }: Certificates): Certificates | null {
  if ((cert === undefined) !== (key === undefined)) {
    throw new TypeError("cert and key must be set together");
  }
  if (ca === undefined && cert === undefined) return null;
  assertForm("ca", ca);
  assertForm("cert", cert);
  assertForm("key", key);
  if (key !== undefined && /BEGIN ENCRYPTED|,ENCRYPTED/.test(key)) {
    throw new TypeError("key is encrypted: decrypt it with openssl pkey");
  }
  const own = cert !== undefined &&
    key !== undefined && { cert: normalizePem(cert), key: normalizePem(key) };
  return { ...(ca !== undefined && { ca: normalizePem(ca) }), ...own };
}

function assertForm(name: keyof typeof FORMS, text: string | undefined): void {
  const [form, description] = FORMS[name];
  if (text === undefined || form.test(text)) return;
  throw new TypeError(
    `${name} must be ${description} as PEM text: pass the file's content, not its path`,
  );
}

/** Returns the settings for Bun's `fetch` or an agent of `node:https`. */
export function tlsSettings(own: Certificates) {
  const anchors = own.ca !== undefined && trustOptions(own.ca);
  // The server is always verified, even if the environment disables verification.
  return { ...own, ...anchors, rejectUnauthorized: true };
}
