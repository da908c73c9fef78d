/** A client of etcd's API that returns whole responses and errors as plain data. */
import { type ClientHttp2Session, connect } from "node:http2";
import { decode, encode } from "../../../../src/api/etcd/protocol/binary";
import { toJson } from "../../../../src/api/etcd/protocol/json";
import { METHODS, type MethodPath } from "../../../../src/api/etcd/protocol/methods";
import { framed } from "../../../api/grpc/frame-client";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { within } from "../../harness/deadline";

/** A method without its service, such as `Range`. */
export type Method = NameOf<MethodPath>;
type NameOf<Path> = Path extends `/etcdserverpb.${string}/${infer Name}` ? Name : never;
/** A message in the gateway's JSON form, without zero values, or `{ error }`. */
// biome-ignore lint/suspicious/noExplicitAny: the comparison handles the messages of all methods
export type Reply = Record<string, any>;
/** A message to encode. */
export type Request = Reply;

const PATHS = Object.fromEntries(
  Object.keys(METHODS)
    .filter((path) => path.startsWith("/etcdserverpb."))
    .map((path) => [path.split("/")[2], path]),
) as Record<Method, MethodPath>;

export interface Stream {
  send(request: object): void;
  end(): void;
  cancel(): void;
  /** Resolves when the stream ends, to its error or to null. */
  readonly ended: Promise<Reply | null>;
}

export class Connection {
  readonly #url: string;
  readonly #session: ClientHttp2Session;
  /** Whether unary calls use the JSON gateway instead of gRPC. */
  usesGateway = false;
  /** Changes every reply. The tests of the comparison itself set it. */
  tamper = (_method: Method, reply: Reply): Reply => reply;

  constructor(port: number) {
    this.#url = `http://127.0.0.1:${port}`;
    this.#session = connect(this.#url);
  }

  /** Sends one request, and returns the only response or the error. */
  async call(method: Method, request: object, token?: string): Promise<Reply> {
    if (this.usesGateway && METHODS[PATHS[method]].kind === "unary") {
      return this.tamper(method, await this.#post(method, request, token));
    }
    const replies: Reply[] = [];
    const stream = this.open(method, token, (reply) => replies.push(reply));
    stream.send(request);
    stream.end();
    const ended = await within(
      EVENT_MS_MAX,
      stream.ended.then((error) => error && replies.push(error)).then(() => true),
    );
    if (ended === null) throw new Error(`${method} at ${this.#url} got no response`);
    return replies.length === 1 ? (replies[0] as Reply) : { replies };
  }

  open(method: Method, token: string | undefined, onReply: (reply: Reply) => void): Stream {
    const types = METHODS[PATHS[method]];
    const stream = this.#session.request({
      ":method": "POST",
      ":path": PATHS[method],
      "content-type": "application/grpc",
      te: "trailers",
      ...(token !== undefined && { token }),
    });
    let received = Buffer.alloc(0);
    stream.on("data", (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      while (received.length >= 5 && received.length >= 5 + received.readUInt32BE(1)) {
        const bytes = received.subarray(5, 5 + received.readUInt32BE(1));
        received = received.subarray(5 + bytes.length);
        const message = decode(types.response, bytes);
        const reply = toJson(types.response, message) as Reply;
        // The decoder skips a field that Balsa does not know, which must not hide a difference.
        if (encode(types.response, message).length !== bytes.length) reply.hasUnknownFields = true;
        onReply(this.tamper(method, reply));
      }
    });
    const ended = new Promise<Reply | null>((resolve) => {
      const onHeaders = ({ "grpc-status": code, "grpc-message": text = "" }: Reply) => {
        if (code === undefined) return;
        const error = { error: `${code} ${decodeURIComponent(text)}` };
        const finish = () => resolve(code === "0" ? null : this.tamper(method, error));
        // The status can be reported before the last message.
        if (stream.readableEnded) finish();
        else stream.on("end", finish);
      };
      stream.on("response", onHeaders).on("trailers", onHeaders);
      stream.on("error", ({ message }) => resolve({ error: message }));
    });
    return {
      send: (request) => stream.write(framed(encode(types.request, request))),
      end: () => stream.end(),
      cancel: () => stream.destroy(),
      ended,
    };
  }

  async #post(method: Method, request: object, token: string | undefined): Promise<Reply> {
    const types = METHODS[PATHS[method]];
    const response = await fetch(`${this.#url}/v3${types.routes[0]}`, {
      method: "POST",
      headers: token === undefined ? {} : { authorization: token },
      body: JSON.stringify(toJson(types.request, request)),
    });
    const json = (await response.json()) as Reply;
    if (response.ok) return json;
    // The other fields of an error depend on the version of grpc-gateway that etcd was built with.
    return { error: `${json.code} ${json.message}`, status: response.status };
  }

  close(): void {
    this.#session.destroy();
  }
}
