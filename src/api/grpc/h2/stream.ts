/** An HTTP/2 stream, which carries one request and its response. */
import { DEFAULT_WINDOW, ERROR, type ErrorCode, FLAG, FRAME_BYTES_MAX, WINDOW_MAX } from "./frames";
import { type Sender, UNREAD_OF_STREAM_MAX } from "./sender";

/** Receives the events of a stream. */
export interface StreamHandler {
  /** Receives a chunk of the request body. `isLast` is true for the final chunk. */
  onData(bytes: Uint8Array, isLast: boolean): void;
  /** The connection is shutting down, and closes once its streams have finished. */
  onDrain(): void;
  /** The client has reset the stream or disconnected. This is the last event. */
  onClose(): void;
}

/** A producer may continue while less than this is queued on its stream. */
export const QUEUED_BYTES_MAX = 65_536;

export class Http2Stream {
  hasClientEnded = false;
  /** Whether headers were sent. Later resets are not rate-limited: many watches may end at once. */
  hasResponded = false;
  isClosed = false;
  handler: StreamHandler | null = null;
  /** Called after each frame of the response body, and when the empty queue gets a chunk. */
  onProgress: (() => void) | null = null;
  /** How many bytes the client may still send. */
  receiveWindow = DEFAULT_WINDOW;

  /** Chunks of the response body that wait for a flow-control window. */
  private readonly queue: Uint8Array[] = [];
  private queuedBytes = 0;
  /** How many bytes of the first chunk were sent. */
  private firstChunkOffset = 0;
  private trailers: Uint8Array | null = null;
  private onWritable: (() => void) | null = null;

  constructor(
    readonly id: number,
    private readonly sender: Sender,
    /** The send window. It can be negative after the client has reduced its initial window. */
    public sendWindow: number,
    private readonly removeStream: (stream: Http2Stream) => void,
  ) {}

  /** Sends a block of header fields. */
  headers(block: Uint8Array): void {
    if (this.isClosed) return;
    this.hasResponded = true;
    this.sender.headers(this.id, block);
  }

  /** Queues a chunk of the response body. `bytes` is not copied. */
  data(bytes: Uint8Array): void {
    if (this.isClosed || bytes.length === 0) return;
    this.queue.push(bytes);
    this.count(bytes.length);
    if (this.queue.length === 1) this.onProgress?.();
    this.sender.add(this);
  }

  get isDrained(): boolean {
    return this.queuedBytes === 0;
  }

  /**
   * Ends the response after its data, with `trailers` unless they are empty. Every call must reach
   * this method, because the stream counts toward the limit until then, even after a reset.
   */
  end(trailers: Uint8Array): void {
    this.sender.resumeNext();
    this.trailers = trailers;
    if (this.isClosed) this.removeStream(this);
    else this.sender.add(this);
  }

  /** Closes the stream early. With a code, sends RST_STREAM to the client. */
  abort(code: ErrorCode | null): void {
    if (this.isClosed) return;
    if (code !== null) {
      this.sender.out.reset(this.id, code);
      this.sender.schedule();
    }
    this.close();
    this.handler?.onClose();
    // The call has already finished, so `end` will not be called again to remove the stream.
    if (this.trailers !== null) this.removeStream(this);
  }

  /** See `Sender.whenRead`. */
  whenRead(): Promise<void> | null {
    return this.sender.whenRead();
  }

  /** Resolves when the stream is writable or closed. Returns null if there is no need to wait. */
  whenWritable(): Promise<void> | null {
    const isWritable = this.queuedBytes < QUEUED_BYTES_MAX && !this.sender.isUnread;
    if (isWritable || this.queuedBytes === 0) return null;
    return new Promise((resolve) => {
      this.onWritable = resolve;
    });
  }

  /** Raises the receive window to `bytes`. Small increases are skipped to save frames. */
  allow(bytes: number): void {
    const more = bytes - this.receiveWindow;
    if (this.isClosed || this.hasClientEnded || more < DEFAULT_WINDOW / 2) return;
    this.receiveWindow = bytes;
    this.sender.out.windowUpdate(this.id, more);
    this.sender.schedule();
  }

  /** Adjusts the send window. `bytes` is negative if the client has reduced its initial window. */
  adjustWindow(bytes: number): void {
    this.sendWindow += bytes;
    if (this.sendWindow > WINDOW_MAX) this.abort(ERROR.FLOW_CONTROL_ERROR);
    if (this.queue.length > 0) this.sender.add(this);
  }

  /** Whether the stream is blocked by the connection's window rather than its own. */
  get isStarved(): boolean {
    return this.queue.length > 0 && this.sendWindow > 0;
  }

  /** Writes the next frame if the windows allow it. Returns whether more frames follow. */
  writeNext(): boolean {
    const first = this.queue[0];
    if (first === undefined) {
      if (this.trailers !== null) this.writeEnd(this.trailers);
      return false;
    }
    const { sender, firstChunkOffset } = this;
    const rest = first.length - firstChunkOffset;
    const count = Math.min(rest, FRAME_BYTES_MAX, this.sendWindow, sender.window);
    if (count <= 0) return false;
    const isWhole = count === first.length;
    sender.data(
      this.id,
      isWhole ? first : first.subarray(firstChunkOffset, firstChunkOffset + count),
    );
    this.sendWindow -= count;
    this.count(-count);
    this.onProgress?.();
    this.firstChunkOffset += count;
    if (count === rest) {
      this.queue.shift();
      this.firstChunkOffset = 0;
    }
    if (this.queuedBytes < QUEUED_BYTES_MAX) this.notifyWritable();
    return this.queue.length > 0 || this.trailers !== null;
  }

  private writeEnd(trailers: Uint8Array): void {
    if (trailers.length === 0) this.sender.data(this.id, trailers, FLAG.END_STREAM);
    else this.sender.headers(this.id, trailers, FLAG.END_STREAM);
    // Reset the stream so that a client that is still sending stops (RFC 9113, section 8.1).
    if (!this.hasClientEnded) this.sender.out.reset(this.id, ERROR.NO_ERROR);
    this.close();
    this.removeStream(this);
  }

  /** Drops what isn't sent yet. */
  private close(): void {
    this.isClosed = true;
    this.queue.length = 0;
    this.count(-this.queuedBytes);
    this.sender.remove(this);
    this.notifyWritable();
  }

  private count(bytes: number): void {
    const before = Math.min(this.queuedBytes, UNREAD_OF_STREAM_MAX);
    this.queuedBytes += bytes;
    this.sender.countUnread(Math.min(this.queuedBytes, UNREAD_OF_STREAM_MAX) - before);
  }

  private notifyWritable(): void {
    this.onWritable?.();
    this.onWritable = null;
  }
}
