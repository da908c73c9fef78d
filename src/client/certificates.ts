/** Sends requests with custom TLS certificates, using `fetch` in Bun and `node:https` in Node. */
import { bun } from "../base/bun";
import { normalizePem, trustOptions } from "../base/certificates";
import { isLoopback } from "./proxy";
import type { Fetch } from "./runtime";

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

/** The part of Node's API that is used here. This file must also compile without Node's types. */
interface NodeProcess {
  getBuiltinModule(name: "https"): {
    Agent: new (options: object) => object;
    request(url: string, options: object): OutgoingMessage;
  };
  getBuiltinModule(name: "stream"): { Readable: { toWeb(message: object): ReadableStream } };
}
interface OutgoingMessage {
  on(event: "error", listener: (error: Error) => void): void;
  on(event: "response", listener: (message: IncomingMessage) => void): void;
  end(body: unknown): void;
}
interface IncomingMessage {
  readonly statusCode?: number;
  readonly rawHeaders: readonly string[];
}

/** Returns a `fetch` that uses the certificates. Throws a `TypeError` in unsupported runtimes. */
export function fetchWithCertificates(own: Certificates): Fetch {
  const anchors = own.ca !== undefined && trustOptions(own.ca);
  // The server is always verified, even if the environment disables verification.
  const certificates = { ...own, ...anchors, rejectUnauthorized: true };
  if (bun !== undefined) {
    return (url, init) => {
      const options = {
        ...init,
        tls: certificates,
        ...(isLoopback(url) && { proxy: false as const }),
      };
      return fetch(url, options);
    };
  }
  const builtIn = (globalThis as unknown as { process?: Partial<NodeProcess> }).process
    ?.getBuiltinModule;
  if (builtIn === undefined) {
    throw new TypeError(
      "ca, cert and key need Bun, or Node 20.16 or later; browsers have certificates of their own",
    );
  }
  const { Agent, request } = builtIn("https");
  const { Readable } = builtIn("stream");
  const agent = new Agent({ keepAlive: true, ...certificates });
  return (url, { body, headers, method = "GET", signal }) =>
    new Promise((resolve, reject) => {
      const sent = request(url, {
        agent,
        method,
        headers: Object.fromEntries(new Headers(headers)),
        ...(signal && { signal }),
      });
      sent.on("error", reject);
      sent.on("response", (message) => {
        const hasBody = message.statusCode !== 204 && message.statusCode !== 304;
        const stream = hasBody ? Readable.toWeb(message) : null;
        resolve(
          new Response(stream, { status: message.statusCode ?? 0, headers: parseHeaders(message) }),
        );
      });
      sent.end(body);
    });
}

function parseHeaders({ rawHeaders }: IncomingMessage): Headers {
  const headers = new Headers();
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    headers.append(rawHeaders[at] ?? "", rawHeaders[at + 1] ?? "");
  }
  return headers;
}
