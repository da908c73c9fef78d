/**
 * A call in which either side may send several messages, such as `Watch`. The handler starts at
 * once, reads the requests from a queue, and yields responses.
 *
 * Both directions have backpressure. The client may send one HTTP/2 window ahead of the handler,
 * and the handler's next response is pulled only when the stream is writable.
 */
import { hasLazyField } from "../../base/sequence";
import { GrpcCall } from "./grpc-call";
import { SUCCESS } from "./grpc-fields";
import type { StreamingMethod } from "./grpc-service";
import { DEFAULT_WINDOW } from "./h2/frames";
import { MessageQueue } from "./message-queue";
import { PREFIX_BYTES } from "./message-stream";

export class StreamingCall extends GrpcCall<StreamingMethod> {
  /** The size of the requests that were queued since the handler last emptied the queue. */
  #unreadBytes = 0;
  readonly #requests = new MessageQueue<unknown>(() => this.#onQueueEmpty());

  constructor(...call: ConstructorParameters<typeof GrpcCall<StreamingMethod>>) {
    super(...call);
    this.stream.allow(0, DEFAULT_WINDOW);
    void this.#run();
  }

  onDrain(): void {
    this.abort(this.method.service.stopped);
  }

  /** The handler takes each message at once, so a renewal or a watch never waits for writes. */
  get uncountedBytesMax(): number {
    return this.method.service.memory?.smallBytesMax ?? Number.POSITIVE_INFINITY;
  }

  override onClose(): void {
    super.onClose();
    // Drop unread requests, because nothing would clean up the work that they start.
    void this.#requests.return();
  }

  protected onMessage(message: unknown, bytes: number): void {
    this.#unreadBytes += PREFIX_BYTES + bytes;
    this.#requests.push(message);
  }

  protected onRequestEnd(): void {
    this.#requests.end();
  }

  protected receiveCapacity(): number {
    return Math.max(0, DEFAULT_WINDOW - this.#unreadBytes);
  }

  #onQueueEmpty(): void {
    this.#unreadBytes = 0;
    // The queue can wake its reader only after this callback has returned.
    if (this.reader.hasMessage) queueMicrotask(() => this.resume());
    else this.stream.allow(0, DEFAULT_WINDOW);
  }

  async #run(): Promise<void> {
    try {
      for await (const response of this.method.call(this.#requests, this)) {
        const isLarge = hasLazyField(response);
        if (isLarge) await this.sendLarge(response, this.method.service.streamTurns);
        else this.send(response);
        const writable = this.stream.whenWritable();
        if (writable !== null) await writable;
        if (this.stream.isClosed) break;
      }
      this.finish(SUCCESS);
    } catch (error) {
      this.fail(error);
    }
  }
}
