/**
 * Signed requests to one S3 bucket. Bun's own client cannot send the checksums that Object Lock
 * requires, adds `AWS_SESSION_TOKEN` to any credentials, and hides the cause of several errors.
 */
import { createHash } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { findProxy } from "../base/proxy";
import { trackRequest } from "./outside/dependency";
import { fetchOutside } from "./outside/fetch";

export interface S3Access {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  /** The default is Amazon S3. */
  readonly endpoint?: string;
  readonly region?: string;
  /** Puts the bucket in the host name instead of the path. */
  readonly isVirtualHosted?: boolean;
}

export interface S3Request {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  /** Empty for a request to the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array<ArrayBuffer>;
}

export class S3Error extends Error {
  constructor(
    readonly code: string,
    detail: string,
    readonly isTransient: boolean = false,
  ) {
    super(`S3 error ${code}: ${detail}${adviceFor(code)}`);
  }
}

const ADVICE: readonly (readonly [code: RegExp, advice: string])[] = [
  [/ALTNAME/, "S3_ENDPOINT must use a host name that is in the server's certificate"],
  [/SELF_SIGNED|UNABLE_TO_(GET|VERIFY)/, "for a private CA, set NODE_EXTRA_CA_CERTS to its file"],
  [/^(InvalidAccessKeyId|SignatureDoesNotMatch)$/, "check the access key ID and the secret"],
  [/^(ExpiredToken|InvalidToken)/, "check the session token"],
  [/^(AccessDenied|HTTP 403)$/, "the account must be allowed to list, get, put and delete objects"],
  [/^NoSuchBucket$/, "create the bucket, or correct its name"],
  [/PathStyle|SecondLevelDomain|VirtualHost/, "set S3_ADDRESSING_STYLE=virtual"],
  [/Redirect|^AuthorizationHeaderMalformed$|^HTTP 3/, "check S3_REGION and S3_ENDPOINT"],
  [/^RequestTimeTooSkewed$/, "correct this machine's clock"],
];

function adviceFor(code: string): string {
  const advice = ADVICE.find(([pattern]) => pattern.test(code))?.[1];
  return advice === undefined ? "" : `; ${advice}`;
}

/** Errors that are transient although their status can be 400 or 409. */
const TRANSIENT_CODES = /^(RequestTimeout|Throttling|SlowDown|InternalError|OperationAborted)/;
/** The delays before a request is repeated after a transient error. */
const RETRY_DELAYS_MS = [50, 200];
/** The longest wait for the headers of a response, which includes sending the body. */
const RESPONSE_TIMEOUT_MS = 120_000;

export class S3Client {
  readonly #access: S3Access;
  readonly #region: string;
  readonly #bucketUrl: string;

  /** Throws `S3Error` if the bucket must be part of the host name, but cannot. */
  constructor(bucket: string, access: S3Access) {
    this.#access = access;
    this.#region = access.region ?? guessRegion(access.endpoint);
    const endpoint = new URL(access.endpoint ?? `https://s3.${this.#region}.amazonaws.com`);
    const path = endpoint.pathname.replace(/\/+$/, "");
    // A URL converts its host to lower case, which would name another bucket.
    if (access.isVirtualHosted && !/^[a-z0-9-]+(\.[a-z0-9-]+)*$/.test(bucket)) {
      const detail = `${bucket} cannot be part of a host name; set S3_ADDRESSING_STYLE=path`;
      throw new S3Error("InvalidBucketName", detail);
    }
    this.#bucketUrl = access.isVirtualHosted
      ? `${endpoint.protocol}//${bucket}.${endpoint.host}${path}`
      : `${endpoint.origin}${path}/${bucket}`;
  }

  /** Returns a successful response, whose body is readable only after a GET. Throws `S3Error`. */
  send(request: S3Request): Promise<Response> {
    return withRetries(async () => {
      const response = await this.#sendOnce(request);
      if (request.method === "GET") return response;
      const xml = await readText(response);
      if (/<Error[\s>]/.test(xml)) throw this.#toError(request, response, xml);
      return response;
    });
  }

  /** Returns the XML of a response, whose root's name must start with `root`. Throws `S3Error`. */
  readXml(request: S3Request, root: string): Promise<string> {
    return withRetries(async () => {
      const response = await this.#sendOnce(request);
      const xml = await readText(response);
      // The completion of an upload can fail after its status of 200 was sent.
      if (!xml.includes(`<${root}`)) throw this.#toError(request, response, xml);
      return xml;
    });
  }

  async #sendOnce(request: S3Request): Promise<Response> {
    const { body = null, method } = request;
    const url = this.#toUrl(request);
    const timeout = new AbortController();
    const timer = globalThis.setTimeout(() => timeout.abort(), RESPONSE_TIMEOUT_MS);
    const { signal } = timeout;
    const sent = this.#sign(request, url)
      // A redirect would send the session token and the backup to another host.
      .then((headers) => fetchOutside(url, { body, headers, method, redirect: "manual", signal }))
      .catch((error: NodeJS.ErrnoException) => {
        // The URL of the proxy may hold a password.
        const via = findProxy(process.env, url.href) ? " through the environment's proxy" : "";
        if (signal.aborted) throw new S3Error("Timeout", `${url.origin} has not responded${via}`);
        const detail = `the request to ${url.origin}${via} failed: ${error.message}`;
        throw new S3Error(error.code ?? error.name, detail, true);
      })
      .finally(() => clearTimeout(timer));
    // An upload can take long on a slow link, so only its timeout shows that the server hangs.
    const response = await (body === null
      ? trackRequest(`the S3 server ${url.origin}`, "no backups are stored", sent)
      : sent);
    if (response.ok) return response;
    throw this.#toError(request, response, await readText(response));
  }

  #toUrl({ key, query = {} }: S3Request): URL {
    const segments = key.split("/");
    // A URL resolves these segments, so the request would reach another key or bucket.
    if (segments.includes(".") || segments.includes("..")) {
      throw new S3Error("InvalidKey", 'a path must not have "." or ".." as a folder');
    }
    const url = new URL(`${this.#bucketUrl}/${segments.map(encode).join("/")}`);
    url.search = Object.keys(query)
      .sort()
      .map((name) => `${name}=${encode(query[name] ?? "")}`)
      .join("&");
    return url;
  }

  /** Returns the headers, with an AWS Signature Version 4. */
  async #sign({ body, method }: S3Request, url: URL): Promise<Headers> {
    const { AwsV4Signer } = await import("aws4fetch");
    const headers = {
      // Buckets with Object Lock require this checksum.
      ...(body && { "content-md5": createHash("md5").update(body).digest("base64") }),
      // The signature covers the body through its MD5, so a large part is hashed only once.
      "x-amz-content-sha256": body ? "UNSIGNED-PAYLOAD" : createHash("sha256").digest("hex"),
    };
    const scope = { region: this.#region, service: "s3" };
    const signer = new AwsV4Signer({ ...this.#access, ...scope, headers, method, url: url.href });
    return (await signer.sign()).headers;
  }

  #toError({ key, method }: S3Request, { headers, ok, status }: Response, xml: string): S3Error {
    const [code = `HTTP ${status}`] = readElements(xml, "Code");
    const fallback = xml === "" ? "the response has no body" : "the response is not an S3 document";
    const [message = xml.includes("<Code>") ? code : fallback] = readElements(xml, "Message");
    const region = headers.get("x-amz-bucket-region") ?? readElements(xml, "Region")[0];
    const moved = region && region !== this.#region ? ` (the bucket is in ${region})` : "";
    const detail = `${method} ${this.#bucketUrl}/${key}: ${message.replace(/\.$/, "")}${moved}`;
    if (code === "NoSuchKey" && key === "") {
      // The service has read the bucket's name as a key.
      const advice = "leave the bucket out of S3_ENDPOINT, and check S3_ADDRESSING_STYLE";
      return new S3Error(code, `${detail}; ${advice}`);
    }
    // A failure after a successful status has no status of its own, so it counts as a 500.
    const isTransient = ok || status >= 500 || status === 408 || status === 429;
    return new S3Error(code, detail, isTransient || TRANSIENT_CODES.test(code));
  }
}

async function withRetries<Result>(attempt: () => Promise<Result>): Promise<Result> {
  for (const delayMs of RETRY_DELAYS_MS) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof S3Error && error.isTransient)) throw error;
      await setTimeout(delayMs);
    }
  }
  return attempt();
}

/** Yields the body of a response. Throws `S3Error` if it is incomplete. */
export async function* readBody({ body, url }: Response): AsyncGenerator<Uint8Array, void> {
  try {
    if (body !== null) yield* body;
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "IncompleteBody";
    throw new S3Error(code, `the response from ${new URL(url).origin} was interrupted`, true);
  }
}

async function readText(response: Response): Promise<string> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of readBody(response)) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

/** Escapes everything but the unreserved characters of RFC 3986. */
const encode = (text: string): string =>
  encodeURIComponent(text).replaceAll(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** Amazon's endpoints contain their region, and most other services accept `auto`. */
function guessRegion(endpoint: string | undefined): string {
  const host = endpoint === undefined ? "s3.amazonaws.com" : new URL(endpoint).hostname;
  if (!host.includes(".amazonaws.com")) return "auto";
  return /[.-]([a-z]{2}(?:-[a-z]+)+-\d+)\./.exec(host)?.[1] ?? "us-east-1";
}

const ENTITIES: Readonly<Record<string, string>> = {
  amp: "&",
  apos: "'",
  gt: ">",
  lt: "<",
  quot: '"',
};

/** Returns the text of all elements with this name that have no children. */
export const readElements = (xml: string, name: string): readonly string[] =>
  [...xml.matchAll(/<(\w+)>([^<]*)<\/\1>/g)]
    .filter(([, tag]) => tag === name)
    .map(([, , text = ""]) =>
      text.replaceAll(/&(?:#(\d+|x[\da-fA-F]+)|(\w+));/g, (all, point?: string, entity?: string) =>
        point ? String.fromCodePoint(Number(`0${point}`)) : (ENTITIES[entity ?? ""] ?? all),
      ),
    );
