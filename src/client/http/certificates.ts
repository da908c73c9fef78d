/** Validates the TLS options of a client. */
import { decodePem, normalizePem, trustOptions } from "../../base/certificates";

/** The content of a PEM file. */
export type Pem = string | Uint8Array;

/** TLS certificates in PEM. */
export interface Certificates<Content extends Pem = string> {
  /** Certificate authorities to trust instead of the runtime's defaults. */
  readonly ca?: Content | undefined;
  /** The client's own certificate and its private key. */
  readonly cert?: Content | undefined;
  readonly key?: Content | undefined;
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
export function parseTlsOptions({ ca, cert, key }: Certificates<Pem>): Certificates | null {
  if ((cert === undefined) !== (key === undefined)) {
    throw new TypeError("cert and key must be set together");
  }
  if (ca === undefined && cert === undefined) return null;
  return {
    ...(ca !== undefined && { ca: parsePem("ca", ca) }),
    ...(cert !== undefined && { cert: parsePem("cert", cert) }),
    ...(key !== undefined && { key: parsePem("key", key) }),
  };
}

/** Returns normalized text. Throws a `TypeError` that names the option, or else its `variable`. */
export function parsePem(option: keyof Certificates, content: Pem, variable?: string): string {
  const [form, description] = FORMS[option];
  const text = ArrayBuffer.isView(content) ? decodePem(content) : content;
  if (typeof text !== "string") throw new TypeError(`${option} must be one string or Buffer`);
  const name = variable ?? option;
  if (!form.test(text)) {
    const mayBePath = variable === undefined && typeof content === "string";
    const advice = mayBePath ? ": pass the file's content, not its path" : "";
    throw new TypeError(`${name} must be ${description} as PEM text${advice}`);
  }
  if (option === "key" && /BEGIN ENCRYPTED|,ENCRYPTED/.test(text)) {
    throw new TypeError(`${name} is encrypted: decrypt it with openssl pkey`);
  }
  return normalizePem(text);
}

/** Returns the settings for Bun's `fetch` or an agent of `node:https`. */
export function tlsSettings(own: Certificates) {
  const anchors = own.ca !== undefined && trustOptions(own.ca);
  // The server is always verified, even if the environment disables verification.
  return { ...own, ...anchors, rejectUnauthorized: true };
}
