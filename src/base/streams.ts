/** Response bodies that are produced while they are sent, with backpressure from a slow reader. */
import { crashIfAssertionFailed } from "./assert";

export interface Producer {
  /** How many bytes may wait for the reader before `isWritable` turns false. */
  readonly bufferBytes: number;
  /**
   * Called when the buffer has space, but not while the promise of an earlier call is pending. If
   * it throws, the stream fails.
   */
  pull(): void | Promise<void>;
  /** Called exactly once: when the stream ends or fails, or when the reader cancels it. */
  release(): void;
}

/** The writing end of a response body. Once it is closed, writes are ignored. */
export class BodyWriter {
  readonly body: ReadableStream<Uint8Array>;
  #controller: ReadableStreamDefaultController<Uint8Array> | null = null;

  /** The producer is not called before the constructor has returned. */
  constructor(private readonly producer: Producer) {
    this.body = new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          this.#controller = controller;
        },
        pull: () => this.#pull(),
        cancel: () => void this.#detach(),
      },
      new ByteLengthQueuingStrategy({ highWaterMark: producer.bufferBytes }),
    );
  }

  get isClosed(): boolean {
    return this.#controller === null;
  }

  /** If this is false, the producer should wait for the next `pull`. */
  get isWritable(): boolean {
    return (this.#controller?.desiredSize ?? 0) > 0;
  }

  write(bytes: Uint8Array): void {
    this.#controller?.enqueue(bytes);
  }

  /** Ends the body, after `last` if given. The reader still gets what is buffered. */
  end(last?: Uint8Array): void {
    // Detached first, because a waiting reader takes the bytes at once and pulls again.
    const controller = this.#detach();
    if (last !== undefined) controller?.enqueue(last);
    controller?.close();
  }

  /** The bytes that wait for the reader. */
  get queuedBytes(): number {
    const desiredSize = this.#controller?.desiredSize ?? this.producer.bufferBytes;
    return this.producer.bufferBytes - desiredSize;
  }

  /** Fails the body and drops what is buffered. It gives no reason, which Bun would print. */
  readonly abort = (): void => this.#detach()?.error();

  async #pull(): Promise<void> {
    if (this.isClosed) return;
    try {
      await this.producer.pull();
    } catch (error) {
      crashIfAssertionFailed(error);
      // A failed stream never calls `cancel`.
      this.#detach();
      throw error;
    }
  }

  #detach(): ReadableStreamDefaultController<Uint8Array> | null {
    const controller = this.#controller;
    this.#controller = null;
    if (controller !== null) this.producer.release();
    return controller;
  }
}
