/** One stream of a connection: a request of the client, and what is answered to it. */
import { DEFAULT_WINDOW, ERROR, type ErrorCode, FLAG, FRAME_BYTES_MAX, WINDOW_MAX } from "./frames";
import { type Sender, UNREAD_OF_STREAM_MAX } from "./sender";

/** What happens to a stream. */
export interface StreamHandler {
  /** A part of the request's body; `isLast` where the client has said all. */
  onData(bytes: Uint8Array, isLast: boolean): void;
  /** The connection ends as soon as its streams do. */
  onDrain(): void;
  /** The client took the request back, or is gone. Nothing is called after it. */
  onClose(): void;
}

/** A producer goes on when less than this waits to be sent on its stream. */
export const QUEUED_BYTES_MAX = 65_536;

export class Http2Stream {
  hasClientEnded = false;
  /** Then its client may take it back freely: many watches end at once. */
  hasAnswered = false;
  isClosed = false;
  handler: StreamHandler | null = null;
  /** What the client may still send. */
  receiveWindow = DEFAULT_WINDOW;

  /** Parts of the answer's body that wait for the client's windows. */
  private readonly queue: Uint8Array[] = [];
  private queuedBytes = 0;
  /** How much of the queue's first part is sent. */
  private sentOfFirst = 0;
  private trailers: Uint8Array | null = null;
  private onRoom: (() => void) | null = null;

  constructor(
    readonly id: number,
    private readonly sender: Sender,
    /** What the client still takes; less than 0 after it has reduced its settings. */
    public sendWindow: number,
    private readonly forget: (stream: Http2Stream) => void,
  ) {}

  /** Sends a block of header fields. */
  headers(block: Uint8Array): void {
    if (this.isClosed) return;
    this.hasAnswered = true;
    this.sender.headers(this.id, block);
  }

  /** Sends a part of the answer's body. `bytes` is kept until it is sent. */
  data(bytes: Uint8Array): void {
    if (this.isClosed || bytes.length === 0) return;
    this.queue.push(bytes);
    this.count(bytes.length);
    this.sender.add(this);
  }

  /**
   * Ends the answer behind its data, with `trailers` unless they are empty. Every call comes to
   * this: a stream counts until then, even if the client takes it back before.
   */
  end(trailers: Uint8Array): void {
    this.sender.resumeNext();
    this.trailers = trailers;
    if (this.isClosed) this.forget(this);
    else this.sender.add(this);
  }

  /** Ends it before its time. With a code, the client is told so. */
  abort(code: ErrorCode | null): void {
    if (this.isClosed) return;
    if (code !== null) {
      this.sender.out.reset(this.id, code);
      this.sender.schedule();
    }
    this.close();
    this.handler?.onClose();
    // Its call has ended, but not all of the answer was sent.
    if (this.trailers !== null) this.forget(this);
  }

  /** See `Sender.whenRead`. */
  whenRead(): Promise<void> | null {
    return this.sender.whenRead();
  }

  /** Resolves when there is room for more data, or nobody left who waits for it. */
  room(): Promise<void> | null {
    const hasRoom = this.queuedBytes < QUEUED_BYTES_MAX && !this.sender.isUnread;
    if (hasRoom || this.queuedBytes === 0) return null;
    return new Promise((resolve) => {
      this.onRoom = resolve;
    });
  }

  /** Lets the client send `bytes` from here on. Small changes wait until they are worth a frame. */
  allow(bytes: number): void {
    const more = bytes - this.receiveWindow;
    if (this.isClosed || this.hasClientEnded || more < DEFAULT_WINDOW / 2) return;
    this.receiveWindow = bytes;
    this.sender.out.windowUpdate(this.id, more);
    this.sender.schedule();
  }

  /** The client takes `bytes` more, or less where its settings say so. */
  widen(bytes: number): void {
    this.sendWindow += bytes;
    if (this.sendWindow > WINDOW_MAX) this.abort(ERROR.FLOW_CONTROL_ERROR);
    if (this.queue.length > 0) this.sender.add(this);
  }

  /** Whether it is the connection's window that it waits for. */
  get isStarved(): boolean {
    return this.queue.length > 0 && this.sendWindow > 0;
  }

  /** Writes the next frame, if there is one and the window for it. True if others follow. */
  writeNext(): boolean {
    const first = this.queue[0];
    if (first === undefined) {
      if (this.trailers !== null) this.writeEnd(this.trailers);
      return false;
    }
    const { sender, sentOfFirst } = this;
    const rest = first.length - sentOfFirst;
    const count = Math.min(rest, FRAME_BYTES_MAX, this.sendWindow, sender.window);
    if (count <= 0) return false;
    const isWhole = count === first.length;
    sender.data(this.id, isWhole ? first : first.subarray(sentOfFirst, sentOfFirst + count));
    this.sendWindow -= count;
    this.count(-count);
    this.sentOfFirst += count;
    if (count === rest) {
      this.queue.shift();
      this.sentOfFirst = 0;
    }
    if (this.queuedBytes < QUEUED_BYTES_MAX) this.announceRoom();
    return this.queue.length > 0 || this.trailers !== null;
  }

  private writeEnd(trailers: Uint8Array): void {
    if (trailers.length === 0) this.sender.data(this.id, trailers, FLAG.END_STREAM);
    else this.sender.headers(this.id, trailers, FLAG.END_STREAM);
    // A client that is still sending is told that nobody listens any more.
    if (!this.hasClientEnded) this.sender.out.reset(this.id, ERROR.NO_ERROR);
    this.close();
    this.forget(this);
  }

  /** Drops what isn't sent yet. */
  private close(): void {
    this.isClosed = true;
    this.queue.length = 0;
    this.count(-this.queuedBytes);
    this.sender.remove(this);
    this.announceRoom();
  }

  private count(bytes: number): void {
    const before = Math.min(this.queuedBytes, UNREAD_OF_STREAM_MAX);
    this.queuedBytes += bytes;
    this.sender.countUnread(Math.min(this.queuedBytes, UNREAD_OF_STREAM_MAX) - before);
  }

  private announceRoom(): void {
    this.onRoom?.();
    this.onRoom = null;
  }
}
