/**
 * gRPC on streams of HTTP/2: reads calls, and answers them with messages and a status.
 * Source: grpc/grpc, `doc/PROTOCOL-HTTP2.md`.
 */
import { endIfAssertionFailed } from "../base/assert";
import type { Admit } from "../etcd/admission";
import {
  type CallContext,
  type Calls,
  EtcdError,
  STATUS,
  type Streaming,
  type Unary,
} from "../etcd/calls";
import { etcdError } from "../etcd/errors";
import { MalformedMessage, type MessageName } from "../etcd/protocol/messages";
import { METHODS, type MethodPath } from "../etcd/protocol/methods";
import {
  ANSWER,
  httpStatus,
  type Status,
  SUCCESS,
  statusOnly,
  timeoutOf,
  trailers,
} from "./grpc-fields";
import { DEFAULT_WINDOW } from "./h2/frames";
import type { RequestFields } from "./h2/request-fields";
import type { Http2Stream, StreamHandler } from "./h2/stream";
import { MessageQueue, MessageReader, PREFIX_BYTES, writeLength } from "./message-stream";
import { decode, encode, TooManyMessages } from "./protobuf";

/** Bounds the cost of decoding. Only a transaction nests many, and far fewer than this. */
export const NESTED_MESSAGES_MAX = 16_384;

/** What a call ends with, whatever was thrown. */
function statusOf(error: unknown): EtcdError {
  endIfAssertionFailed(error);
  if (error instanceof EtcdError) return error;
  if (error instanceof TooManyMessages) return etcdError("tooManyOperations");
  if (error instanceof MalformedMessage) {
    return new EtcdError(STATUS.INTERNAL, `grpc: error unmarshalling request: ${error.message}`);
  }
  return new EtcdError(STATUS.UNKNOWN, error instanceof Error ? error.message : String(error));
}

const OUT_OF_TIME = { code: STATUS.DEADLINE_EXCEEDED, message: "context deadline exceeded" };
const CANCELLED = { code: STATUS.CANCELLED, message: "context canceled" };
const STOPPED = { code: STATUS.UNAVAILABLE, message: "etcdserver: server stopped" };

interface MessageNames {
  readonly request: MessageName;
  readonly answer: MessageName;
}
interface UnaryMethod extends MessageNames {
  readonly kind: "unary";
  readonly call: Unary<unknown, object>;
}
interface StreamingMethod extends MessageNames {
  readonly kind: "streaming";
  readonly call: Streaming<unknown, object>;
}
type Method = UnaryMethod | StreamingMethod;

/** What all calls share: messages in, messages and one status out. */
abstract class GrpcCall<M extends Method> implements StreamHandler, CallContext {
  readonly deadlineMs: number | null;
  private readonly reader: MessageReader;
  private readonly timer: ReturnType<typeof setTimeout> | null;
  private controller: AbortController | null = null;
  protected isAborted = false;
  private hasAnswered = false;
  private isFinished = false;

  constructor(
    protected readonly method: M,
    protected readonly stream: Http2Stream,
    readonly metadata: RequestFields,
    readonly certificateName: string | null,
  ) {
    this.reader = new MessageReader(encodingOf(metadata));
    const timeoutMs = timeoutOf(metadata.get("grpc-timeout") ?? "");
    this.deadlineMs = timeoutMs === null ? null : performance.now() + timeoutMs;
    this.timer =
      timeoutMs === null
        ? null
        : setTimeout(() => {
            this.abort(OUT_OF_TIME);
          }, timeoutMs);
  }

  /** Made when somebody looks, because most calls are answered without it. */
  get signal(): AbortSignal {
    this.controller ??= new AbortController();
    if (this.isAborted) this.controller.abort();
    return this.controller.signal;
  }

  onData(bytes: Uint8Array, isLast: boolean): void {
    if (this.isFinished) return;
    try {
      for (const message of this.reader.read(bytes)) {
        this.onMessage(decode(this.method.request, message, NESTED_MESSAGES_MAX), message.length);
      }
      if (isLast && this.reader.isWithinMessage) {
        throw new EtcdError(STATUS.INTERNAL, "the request ends within a message");
      }
      if (isLast) this.onLast();
      else this.stream.allow(this.reader.missingBytes + this.room());
    } catch (error) {
      this.finish(statusOf(error));
    }
  }

  onClose(): void {
    if (this.timer !== null) clearTimeout(this.timer);
    this.isAborted = true;
    this.controller?.abort();
  }

  /** Ends it before what answers it has come to an end. */
  abort(status: Status): void {
    this.onClose();
    this.finish(status);
  }

  abstract onDrain(): void;
  protected abstract onMessage(message: unknown, bytes: number): void;
  protected abstract onLast(): void;
  /** How many bytes the client may send besides the message that it has begun. */
  protected abstract room(): number;

  protected send(answer: object): void {
    if (this.isFinished) return;
    if (!this.hasAnswered) this.stream.headers(ANSWER);
    this.hasAnswered = true;
    const message = encode(this.method.answer, answer, PREFIX_BYTES);
    writeLength(message);
    this.stream.data(message);
  }

  protected finish(status: Status): void {
    if (this.isFinished) return;
    this.isFinished = true;
    if (this.timer !== null) clearTimeout(this.timer);
    this.stream.end(this.hasAnswered ? trailers(status) : statusOnly(status));
  }
}

class UnaryCall extends GrpcCall<UnaryMethod> {
  private request: unknown = null;

  /** Its answer is on the way. */
  onDrain(): void {}

  /** A request that was cut off is never answered, so the call ends here. */
  override onClose(): void {
    super.onClose();
    if (this.stream.isClosed && !this.stream.hasClientEnded) this.finish(CANCELLED);
  }

  protected onMessage(message: unknown): void {
    if (this.request !== null) throw new EtcdError(STATUS.INTERNAL, "more than one request");
    this.request = message;
  }

  protected onLast(): void {
    if (this.request === null) throw new EtcdError(STATUS.INTERNAL, "no request");
    const whenRead = this.stream.whenRead();
    if (whenRead === null) this.answer();
    else void whenRead.then(() => (this.isAborted ? this.finish(CANCELLED) : this.answer()));
  }

  private answer(): void {
    this.method.call(this.request, this).then(
      (answer) => {
        this.send(answer);
        this.finish(SUCCESS);
      },
      (error: unknown) => this.finish(statusOf(error)),
    );
  }

  protected room(): number {
    return DEFAULT_WINDOW;
  }
}

class StreamingCall extends GrpcCall<StreamingMethod> {
  private unreadBytes = 0;
  private readonly requests = new MessageQueue<unknown>(() => {
    this.unreadBytes = 0;
    this.stream.allow(DEFAULT_WINDOW);
  });

  constructor(...call: ConstructorParameters<typeof GrpcCall<StreamingMethod>>) {
    super(...call);
    void this.run();
  }

  onDrain(): void {
    this.abort(STOPPED);
  }

  override onClose(): void {
    super.onClose();
    // Nobody would end what a request begins that is read after this.
    void this.requests.return();
  }

  protected onMessage(message: unknown, bytes: number): void {
    this.unreadBytes += PREFIX_BYTES + bytes;
    this.requests.push(message);
  }

  protected onLast(): void {
    this.requests.end();
  }

  protected room(): number {
    return Math.max(0, DEFAULT_WINDOW - this.unreadBytes);
  }

  private async run(): Promise<void> {
    try {
      for await (const answer of this.method.call(this.requests, this)) {
        this.send(answer);
        const room = this.stream.room();
        if (room !== null) await room;
        if (this.stream.isClosed) break;
      }
      this.finish(SUCCESS);
    } catch (error) {
      this.finish(statusOf(error));
    }
  }
}

/**
 * Holds the request undecoded until its caller is authenticated, then starts the call. The stream's
 * initial window bounds what is held.
 */
function afterAdmission(
  stream: Http2Stream,
  admission: Promise<unknown>,
  start: () => StreamHandler,
): StreamHandler {
  const held: ((call: StreamHandler) => void)[] = [];
  const onAdmitted = () => {
    if (stream.isClosed) return stream.end(statusOnly(CANCELLED));
    const call = start();
    stream.handler = call;
    for (const event of held) event(call);
  };
  admission.then(onAdmitted, (error: unknown) => stream.end(statusOnly(statusOf(error))));
  return {
    onData: (bytes, isLast) => void held.push((call) => call.onData(bytes, isLast)),
    onDrain: () => void held.push((call) => call.onDrain()),
    onClose() {},
  };
}

export const isGrpc = (fields: RequestFields): boolean =>
  /^application\/grpc($|[+;])/.test(fields.get("content-type") ?? "");

/** How a client's messages may be compressed. Answers never are. */
const ENCODINGS: readonly string[] = ["identity", "gzip"];
const encodingOf = (fields: RequestFields): string => fields.get("grpc-encoding") ?? "identity";

const ignored: StreamHandler = { onData() {}, onDrain() {}, onClose() {} };

/** The whole answer to what is no call that can be taken up; null if it is one. */
function refusalOf(fields: RequestFields | null): Uint8Array | null {
  if (fields === null) {
    const message = "the header fields are too large";
    return statusOnly({ code: STATUS.RESOURCE_EXHAUSTED, message });
  }
  if (fields.get(":method") !== "POST") return httpStatus(405);
  if (!isGrpc(fields)) return httpStatus(415);
  const encoding = encodingOf(fields);
  if (ENCODINGS.includes(encoding)) return null;
  const message = `grpc: Decompressor is not installed for grpc-encoding "${encoding}"`;
  const accepted = { name: "grpc-accept-encoding", value: ENCODINGS.join(",") };
  return statusOnly({ code: STATUS.UNIMPLEMENTED, message }, [accepted]);
}

/** Why there is no answer at `path`, in the words of Go's servers. */
function whyUnimplemented(path: string): string {
  const [, service = "", method = ""] = path.split("/");
  const isKnown = Object.keys(METHODS).some((known) => known.startsWith(`/${service}/`));
  return isKnown ? `unknown method ${method} for service ${service}` : `unknown service ${service}`;
}

/** Takes up the calls of a client whose certificate has this name. */
export type AcceptCall = (
  stream: Http2Stream,
  fields: RequestFields | null,
  certificateName: string | null,
) => StreamHandler;

/** Has `calls` answered on any connection. */
export function grpcOf(calls: Calls, admit: Admit = () => null): AcceptCall {
  const methods = new Map(
    Object.entries(METHODS).flatMap(([path, method]) => {
      const call = calls[path as MethodPath];
      return call === undefined ? [] : [[path, { ...method, call } as Method]];
    }),
  );
  return (stream, fields, certificateName) => {
    const refusal = refusalOf(fields);
    const path = fields?.get(":path") ?? "";
    const method = methods.get(path);
    if (fields !== null && refusal === null && method !== undefined) {
      const start = () =>
        method.kind === "unary"
          ? new UnaryCall(method, stream, fields, certificateName)
          : new StreamingCall(method, stream, fields, certificateName);
      const admission = admit(path, { metadata: fields, certificateName });
      return admission === null ? start() : afterAdmission(stream, admission, start);
    }
    stream.end(
      refusal ?? statusOnly({ code: STATUS.UNIMPLEMENTED, message: whyUnimplemented(path) }),
    );
    return ignored;
  };
}
