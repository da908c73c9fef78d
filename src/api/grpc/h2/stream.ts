/** An HTTP/2 stream, which carries one request and its response. */
import { DEFAULT_WINDOW, ERROR, type ErrorCode, FLAG, FRAME_BYTES_MAX, WINDOW_MAX } from "./frames";
import type { Intake } from "./intake";
import { type Sender, UNREAD_OF_STREAM_MAX } from "./sender";
import type { Transfers } from "./transfers";

/** What the streams of a connection share. */
export interface StreamOwner {
  readonly intake: Intake;
  readonly uploads: Transfers;
  readonly downloads: Transfers;
  removeStream(stream: Http2Stream): void;
}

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
  /** Called once, when the whole response has been sent, or never will be. */
  onClosed: (() => void) | null = null;
  /** How many bytes the client may still send. It can be negative after the window has narrowed. */
  receiveWindow: number;
  /** See `markLong` and `setWaiting`. */
  isLong = false;
  isWaiting = false;

  /** What remains of the last `allow`. */
  private allowedBytes = 0;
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
    private readonly owner: StreamOwner,
  ) {
    this.receiveWindow = owner.intake.window;
  }

  get uploads(): Transfers {
    return this.owner.uploads;
  }

  get downloads(): Transfers {
    return this.owner.downloads;
  }

  /** Marks a new stream that may stay open for any time, so that the client may open another. */
  markLong(): void {
    if (this.isLong || this.isClosed) return;
    this.isLong = true;
    this.owner.intake.addLongStream();
  }

  /** Reports whether the request waits for the node, and can only be buffered meanwhile. */
  setWaiting(isWaiting: boolean): void {
    if (isWaiting === this.isWaiting || (isWaiting && this.isClosed)) return;
    this.isWaiting = isWaiting;
    this.owner.intake.countWaiting(isWaiting ? 1 : -1);
  }

  /** See `Intake.widen`. */
  widenInitialWindow(): void {
    this.owner.intake.widen();
  }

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
    if (this.isClosed) this.owner.removeStream(this);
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
    if (this.trailers !== null) this.owner.removeStream(this);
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

  /** Counts received data. Returns false if the client has exceeded its window. */
  consumeWindow(bytes: number): boolean {
    const { intake } = this.owner;
    this.receiveWindow -= bytes;
    this.allowedBytes -= bytes;
    if (this.receiveWindow >= 0) return true;
    // The client may not have learned yet that the window has narrowed.
    if (this.receiveWindow < intake.window - DEFAULT_WINDOW) return false;
    return !this.isWaiting || intake.toleratesOverdraft(Math.min(bytes, -this.receiveWindow));
  }

  /** Lets the client send `bytes`, and half to all of `aheadBytes` more, which saves frames. */
  allow(bytes: number, aheadBytes: number): void {
    this.allowedBytes = bytes + aheadBytes;
    if (this.receiveWindow < bytes + aheadBytes / 2) this.raiseWindow();
  }

  /** Applies a change of the initial window, which must not take back what `allow` has granted. */
  resizeReceiveWindow(change: number): void {
    this.receiveWindow += change;
    this.raiseWindow();
  }

  private raiseWindow(): void {
    const more = this.allowedBytes - this.receiveWindow;
    if (this.isClosed || this.hasClientEnded || this.allowedBytes <= 0 || more <= 0) return;
    this.receiveWindow = this.allowedBytes;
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
    this.owner.removeStream(this);
  }

  /** Drops what isn't sent yet. */
  private close(): void {
    this.isClosed = true;
    this.queue.length = 0;
    this.count(-this.queuedBytes);
    this.sender.remove(this);
    this.setWaiting(false);
    this.notifyWritable();
    this.onClosed?.();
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
