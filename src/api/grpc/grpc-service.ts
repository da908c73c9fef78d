/** What an API passes to `serveGrpc`: its methods, their handlers, its limits and its statuses. */

import { crashIfAssertionFailed } from "../../base/assert";
import { messageOf } from "../../base/thrown";
import type { Turns } from "../../base/turns";
import {
  type Admit,
  GrpcError,
  type MessageMemory,
  STATUS,
  type Status,
  type Streaming,
  type Traffic,
  type Unary,
} from "./calls";
import { MESSAGE_BYTES_MAX } from "./message-stream";
import { type Protobuf, TooManyMessages } from "./protobuf";
import { MalformedMessage } from "./schema";

/** The most messages nested in one request. It bounds decoding; transactions need far fewer. */
export const NESTED_MESSAGES_MAX = 16_384;

/** Limits on each request message. */
export interface MessageLimits {
  readonly messageBytesMax: number;
  readonly nestedMessagesMax: number;
}
export const DEFAULT_MESSAGE_LIMITS: MessageLimits = {
  messageBytesMax: MESSAGE_BYTES_MAX,
  nestedMessagesMax: NESTED_MESSAGES_MAX,
};

/** The names of a method's messages. `streaming` means that either side may send several. */
export interface MethodSignature {
  readonly kind: "unary" | "streaming";
  readonly request: string;
  readonly response: string;
}

/** What a gRPC server offers. */
export interface GrpcService {
  readonly protobuf: Protobuf;
  /** By path, such as `/package.Service/Method`. */
  readonly methods: Readonly<Record<string, MethodSignature>>;
  /** The handlers by path. A method without one returns UNIMPLEMENTED. */
  readonly calls: Readonly<Record<string, Unary<never, object> | Streaming<never, object>>>;
  /** The paths of the unary methods that may wait for another call, for any time. */
  readonly blockingMethods: ReadonlySet<string>;
  /** Runs before the messages of a call are decoded. */
  readonly admit: Admit;
  /** The memory budget for requests. Without one, they never wait. */
  readonly memory?: MessageMemory | undefined;
  /** Paces large unary responses, and the admission of new ones. */
  readonly turns: Turns;
  /**
   * Paces the large responses of streaming calls. One change can cause a response on every stream,
   * without admission, so reads must not queue behind them.
   */
  readonly streamTurns: Turns;
  /** Counts the bytes of messages, if it is given. */
  readonly traffic?: Traffic;
  /** The status of streaming calls that are aborted because the server stops. */
  readonly stopped: Status;
  readonly limits: MessageLimits;
  /** The status for a request with more than `nestedMessagesMax` messages. */
  readonly tooManyMessages: Status;
}

/** A method with its handler (`call`) and the service that it belongs to. */
export type Method = UnaryMethod | StreamingMethod;

interface BoundMethod extends MethodSignature {
  readonly service: GrpcService;
}
export interface UnaryMethod extends BoundMethod {
  readonly kind: "unary";
  readonly call: Unary<unknown, object>;
}
export interface StreamingMethod extends BoundMethod {
  readonly kind: "streaming";
  readonly call: Streaming<unknown, object>;
}

/** The status of a call that has thrown `error`. */
export function errorToStatus(error: unknown, service: GrpcService): Status {
  crashIfAssertionFailed(error);
  if (error instanceof GrpcError) return error;
  if (error instanceof TooManyMessages) return service.tooManyMessages;
  if (error instanceof MalformedMessage) {
    return new GrpcError(STATUS.INTERNAL, `grpc: error unmarshalling request: ${error.message}`);
  }
  return new GrpcError(STATUS.UNKNOWN, messageOf(error));
}

export const CANCELLED: Status = { code: STATUS.CANCELLED, message: "context canceled" };
