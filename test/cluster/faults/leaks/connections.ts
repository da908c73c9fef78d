/** Clients of a node with TLS. The raw ones never retry, and record the routes that they call. */
import { connect } from "node:http2";
import { decode, encode } from "../../../../src/api/etcd/protocol/binary";
import { fromJson, toJson } from "../../../../src/api/etcd/protocol/json";
import type { Draft, Message } from "../../../../src/api/etcd/protocol/messages";
import { METHODS, type MethodPath } from "../../../../src/api/etcd/protocol/methods";
import type { Credentials } from "../../../../src/base/certificates";
import { type Client, createClient } from "../../../../src/client";
import { EVENT_MS_MAX } from "../../../support/timeouts";

export interface Target {
  readonly apiPort: number;
  readonly etcdPort: number;
  readonly tls: Credentials & { readonly ca: string };
  readonly token: string;
  /** Collects entries such as `GET /v1/kv/{}` and `grpc /etcdserverpb.KV/Put`. */
  readonly called: Set<string>;
}

/** Balsa's client without its pools, whose idle connections the node would rightly keep. */
export const clientOf = ({ apiPort, tls, token }: Target): Client =>
  createClient({
    endpoints: [`https://127.0.0.1:${apiPort}`],
    token,
    timeoutMs: EVENT_MS_MAX,
    tryTimeoutMs: EVENT_MS_MAX,
    surroundings: { fetch: (url, init) => fetch(url, { ...init, tls, keepalive: false }) },
  });

export const withoutParameters = (route: string): string => route.replace(/\{.*?\}/g, "{}");

interface HttpOptions {
  /** The expected status. The default is any success. */
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

/** The fields of responses that the rounds use. */
interface Body {
  readonly lease: string;
  readonly session: string;
  readonly token: string;
  readonly revision: number;
  readonly paths: Readonly<Record<string, object>>;
}

/** Each request has its own connection. A route has its parameters in braces: `GET /get/{a}`. */
export function httpClient({ apiPort, called, tls, token }: Target, port = apiPort) {
  async function send(route: string, body?: unknown, options: HttpOptions = {}) {
    const [method = "", path = ""] = route.replace(/[{}]/g, "").split(" ");
    if (port === apiPort) called.add(withoutParameters(route).replace(/\?.*/, ""));
    const response = await fetch(`https://127.0.0.1:${port}${path}`, {
      method,
      tls,
      keepalive: false,
      headers: { ...(token && { authorization: `Bearer ${token}` }), ...options.headers },
      body: typeof body === "string" ? body : JSON.stringify(body),
      signal: options.signal ?? null,
    });
    if (options.status ? response.status !== options.status : !response.ok)
      throw new Error(`${route}: ${response.status} ${await response.text()}`);
    return response;
  }
  async function call(route: string, body?: unknown, options?: HttpOptions): Promise<Body> {
    const response = await send(route, body, options);
    const text = await response.text();
    return JSON.parse(response.headers.get("content-type")?.includes("/json") ? text : "{}");
  }
  /** Waits for the first bytes of a stream. Returns a function that drops the connection. */
  async function open(route: string, body?: unknown): Promise<() => void> {
    const controller = new AbortController();
    const headers = { accept: "text/event-stream" };
    const response = await send(route, body, { headers, signal: controller.signal });
    await response.body?.getReader().read();
    return () => controller.abort();
  }
  return { send, call, open };
}

/** The methods by a short name, such as `KV/Put`. */
type ShortName<Path> = Path extends `${string}.${infer Rest}` ? ShortName<Rest> : Path;
type Methods = { [Path in MethodPath as ShortName<Path>]: (typeof METHODS)[Path] };

export interface EtcdClient extends Disposable {
  /** Returns the first response. A stream stays open until the client drops its connections. */
  call<Name extends keyof Methods>(
    name: Name,
    ...requests: readonly Draft<Methods[Name]["request"]>[]
  ): Promise<Message<Methods[Name]["response"]>>;
}

function findMethod(name: string) {
  const path = Object.keys(METHODS).find((each) => each.endsWith(`.${name}`)) as MethodPath;
  return { path, ...METHODS[path] };
}

const FRAME_HEADER_BYTES = 5;

export function grpcClient({ called, etcdPort, tls, token }: Target) {
  const session = connect(`https://127.0.0.1:${etcdPort}`, tls);
  // Each open call fails with the same error.
  session.on("error", () => {});
  /** Passes each response to `onResponse`, and rejects when the stream is closed. */
  const follow = (name: keyof Methods, requests: readonly unknown[], onResponse) =>
    new Promise<never>((_, reject) => {
      const { path, request, response } = findMethod(name);
      called.add(`grpc ${path}`);
      const headers = { "content-type": "application/grpc", "grpc-timeout": "1H", token };
      const stream = session.request({ ":method": "POST", ":path": path, ...headers });
      let received = Buffer.alloc(0);
      let status = "the stream was closed";
      for (const event of ["response", "trailers"])
        stream.on(event, (fields) => (status = fields["grpc-message"] ?? status));
      stream.on("error", reject).on("close", () => reject(new Error(`${name}: ${status}`)));
      stream.on("data", (chunk: Buffer) => {
        received = Buffer.concat([received, chunk]);
        while (received.length >= FRAME_HEADER_BYTES) {
          const end = FRAME_HEADER_BYTES + received.readUInt32BE(1);
          if (received.length < end) return;
          onResponse(decode(response, received.subarray(FRAME_HEADER_BYTES, end)));
          received = received.subarray(end);
        }
      });
      for (const message of requests) {
        const bytes = encode(request, message as never);
        const frame = Buffer.concat([Buffer.alloc(FRAME_HEADER_BYTES), bytes]);
        frame.writeUInt32BE(bytes.length, 1);
        stream.write(frame);
      }
      if (name !== "Watch/Watch") stream.end();
    });
  const call: EtcdClient["call"] = (name, ...requests) =>
    new Promise((resolve, reject) => follow(name, requests, resolve).catch(reject));
  return { call, follow, [Symbol.dispose]: () => session.destroy() };
}

export function gatewayClient(target: Target): EtcdClient {
  const { send } = httpClient(target, target.etcdPort);
  const controller = new AbortController();
  const options = { signal: controller.signal, headers: { authorization: target.token } };
  return {
    [Symbol.dispose]: () => controller.abort(),
    // The gateway accepts only the first request of a stream.
    async call(name, message) {
      const { path, request, response, routes } = findMethod(name);
      target.called.add(`gateway ${path}`);
      const { body } = await send(
        `POST /v3${routes[0]}`,
        toJson(request, message as never),
        options,
      );
      let text = "";
      for await (const chunk of body?.values({ preventCancel: true }) ?? []) {
        text += Buffer.from(chunk).toString();
        if (text.includes("\n")) break;
      }
      const first = JSON.parse(text.replace(/\n.*/s, ""));
      if (first.error) throw new Error(`${name}: ${text}`);
      return fromJson(response, JSON.stringify(first.result ?? first)) as never;
    },
  };
}
