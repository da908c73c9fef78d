/**
 * A call with one request and one response, such as `Put`. It keeps the request until the client
 * has closed its side of the stream, runs the handler, and sends the response and the status.
 */
import { GrpcError, STATUS } from "./calls";
import { GrpcCall } from "./grpc-call";
import { SUCCESS } from "./grpc-fields";
import { CANCELLED, type UnaryMethod } from "./grpc-service";

/**
 * How much of a large response is queued before its client reads. It is about the memory that the
 * call holds, so the connection's limit for unread responses also bounds that of stalled calls.
 */
const RESPONSE_AHEAD_BYTES = 4 * 1024 * 1024;

/** Some clients need an open window even for the empty frame that ends a request. */
const REQUEST_AHEAD_BYTES = 64;

export class UnaryCall extends GrpcCall<UnaryMethod> {
  #request: unknown = null;

  /** A unary call is allowed to finish during shutdown. */
  onDrain(): void {}

  /** The handler never runs for a request that is truncated or waits, so the call finishes here. */
  override onClose(): void {
    super.onClose();
    const isUnstarted = !this.stream.hasClientEnded || this.reader.hasMessage;
    if (this.stream.isClosed && isUnstarted) this.finish(CANCELLED);
  }

  get uncountedBytesMax(): number {
    return this.method.service.memory?.uncountedBytesMax ?? Number.POSITIVE_INFINITY;
  }

  protected onMessage(message: unknown): void {
    if (this.#request !== null) throw new GrpcError(STATUS.INTERNAL, "more than one request");
    this.#request = message;
  }

  protected onRequestEnd(): void {
    if (this.#request === null) throw new GrpcError(STATUS.INTERNAL, "no request");
    // Backpressure: the handler waits while the connection has too many unread responses.
    const whenRead = this.stream.whenRead();
    if (whenRead === null) this.#respond();
    else void whenRead.then(() => (this.isAborted ? this.finish(CANCELLED) : this.#respond()));
  }

  #respond(): void {
    this.onReceived();
    this.method.call(this.#request, this).then(
      (response) => {
        if (this.hasLargeResponse) return void this.#respondInChunks(response);
        this.send(response);
        this.finish(SUCCESS);
        this.notifyWhenSent();
      },
      (error: unknown) => {
        this.fail(error);
        this.notifyWhenSent();
      },
    );
  }

  async #respondInChunks(response: object): Promise<void> {
    try {
      // The results of a write come here even if they got no memory.
      let whenRead = this.stream.whenRead();
      for (; whenRead !== null && !this.isAborted; whenRead = this.stream.whenRead())
        await whenRead;
      await this.sendLarge(response, this.method.service.turns, RESPONSE_AHEAD_BYTES);
      this.finish(this.isAborted ? CANCELLED : SUCCESS);
    } catch (error) {
      this.fail(error);
    }
    this.notifyWhenSent();
  }

  protected receiveCapacity(): number {
    return REQUEST_AHEAD_BYTES;
  }
}
