/**
 * Calls of etcd's API over a simulated connection. Messages are encoded as protobuf and served by
 * the production mapping; HTTP/2 is left out.
 */

import { decode, encode } from "../../api/etcd/protocol/binary";
import type { Draft, Message } from "../../api/etcd/protocol/messages";
import { METHODS, type MethodPath } from "../../api/etcd/protocol/methods";
import {
  type CallContext,
  GrpcError,
  STATUS,
  type Streaming,
  type Unary,
} from "../../api/grpc/calls";
import { MessageQueue } from "../../api/grpc/message-queue";
import { assert } from "../../base/assert";
import type { FrontEnds } from "../node/front-ends";
import { socketError } from "./client-connection";
import type { Connect } from "./client-http";

export type EtcdRequest<Path extends MethodPath> = Draft<(typeof METHODS)[Path]["request"]>;
export type EtcdResponse<Path extends MethodPath> = Message<(typeof METHODS)[Path]["response"]>;

export interface EtcdCallOptions {
  readonly token?: string | undefined;
  /** The deadline sent to the node, in virtual time. */
  readonly deadlineMs?: number;
}

/** A call as its client sees it. A unary call is one request and one response. */
export class EtcdCall<Path extends MethodPath> {
  readonly #path: Path;
  readonly #connection: ReturnType<Connect>;
  readonly #requests = new MessageQueue<object>(() => {});
  readonly #responses = new MessageQueue<Uint8Array | Error>(() => {});

  constructor(connect: Connect, path: Path, options: EtcdCallOptions) {
    this.#path = path;
    this.#connection = connect(
      (frontEnds) => void this.#serve(frontEnds, options),
      (error) => this.cancel(error),
    );
  }

  send(request: EtcdRequest<Path>): void {
    const name = METHODS[this.#path].request;
    const bytes = encode(name, request as Draft<typeof name>);
    this.#connection.toNode(() => this.#requests.push(decode(name, bytes)));
  }

  /** The next response. Throws the status of the call, or a socket error. */
  async receive(): Promise<EtcdResponse<Path>> {
    const { value = socketError("ECONNRESET") } = await this.#responses.next();
    if (value instanceof Error) throw value;
    return decode(METHODS[this.#path].response, value) as EtcdResponse<Path>;
  }

  /** Closes the connection. `receive` then throws `reason`. */
  cancel(reason: Error = new GrpcError(STATUS.CANCELLED, "the call has ended")): void {
    this.#connection.close();
    this.#responses.push(reason);
    this.#responses.end();
  }

  async #serve({ etcd, service }: FrontEnds, options: EtcdCallOptions): Promise<void> {
    const connection = this.#connection;
    const { response: name, kind } = METHODS[this.#path];
    const respond = (response: object) => {
      const bytes = encode(name, response);
      connection.toClient(() => this.#responses.push(bytes));
    };
    const end = (reason?: Error) => connection.toClient(() => this.cancel(reason));
    connection.signal.addEventListener("abort", () => this.#requests.end());
    const whenSent: (() => void)[] = [];
    const context: CallContext = {
      metadata: new Map(options.token === undefined ? [] : [["token", options.token]]),
      signal: connection.signal,
      deadlineMs: options.deadlineMs ?? null,
      certificateName: null,
      whenSent: (callback) => whenSent.push(callback),
      abort: ({ code, message }) => end(new GrpcError(code, message)),
    };
    try {
      const call: unknown = etcd[this.#path];
      assert(call !== undefined, `${this.#path} must be implemented`);
      if (kind === "unary") {
        const { done, value } = await this.#requests.next();
        if (!done) respond(await (call as Unary<object, object>)(value, context));
      } else {
        const responses = (call as Streaming<object, object>)(this.#requests, context);
        for await (const response of responses) respond(response);
      }
      end();
    } catch (error) {
      if (error instanceof GrpcError) return end(error);
      service.toClientError(error);
      connection.reset();
    } finally {
      for (const callback of whenSent) callback();
    }
  }
}
