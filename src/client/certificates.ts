/** Requests with certificates of one's own: Bun's `fetch` takes them, in Node `node:https` does. */
import { bun } from "../base/bun";
import { tidyPem, trusting } from "../base/certificates";
import { isLoopback } from "./proxy";
import type { Fetch } from "./surroundings";

/** As PEM text. */
export interface Certificates {
  /** Authorities to trust in place of those that the runtime knows. */
  readonly ca?: string | undefined;
  /** The client's own certificate and its private key. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

const CERTIFICATE = /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/;
/** What each of them begins with, and what it is, for people. */
const FORMS = {
  ca: [CERTIFICATE, "certificates"],
  cert: [CERTIFICATE, "a certificate"],
  key: [/-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----/, "a private key"],
} as const;

/**
 * What of `options` is a certificate; null where nothing is. **Errors**: `TypeError`, also for what
 * cannot be one: the runtimes would only fail to connect, again and again.
 */
export function certificatesIn({ ca, cert, key }: Certificates): Certificates | null {
  if ((cert === undefined) !== (key === undefined)) {
    throw new TypeError("a client's certificate needs its key: give cert and key together");
  }
  if (ca === undefined && cert === undefined) return null;
  assertForm("ca", ca);
  assertForm("cert", cert);
  assertForm("key", key);
  if (key !== undefined && /BEGIN ENCRYPTED|,ENCRYPTED/.test(key)) {
    throw new TypeError("key has a password: give one without, as openssl pkey writes it");
  }
  const own = cert !== undefined && key !== undefined && { cert: tidyPem(cert), key: tidyPem(key) };
  return { ...(ca !== undefined && { ca: tidyPem(ca) }), ...own };
}

function assertForm(name: keyof typeof FORMS, text: string | undefined): void {
  const [form, what] = FORMS[name];
  if (text === undefined || form.test(text)) return;
  throw new TypeError(`${name} must be ${what} as PEM text: what the file holds, not its name`);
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

/** A `fetch` with certificates of its `own`. **Errors**: `TypeError` where there is no way. */
export function fetchWith(own: Certificates): Fetch {
  const anchors = own.ca !== undefined && trusting(own.ca);
  // Whatever the environment says.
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
          new Response(stream, { status: message.statusCode ?? 0, headers: headersOf(message) }),
        );
      });
      sent.end(body);
    });
}

function headersOf({ rawHeaders }: IncomingMessage): Headers {
  const headers = new Headers();
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    headers.append(rawHeaders[at] ?? "", rawHeaders[at + 1] ?? "");
  }
  return headers;
}
