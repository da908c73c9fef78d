/** The sending half of a connection. It batches the frames of all streams into one write. */
import { DEFAULT_WINDOW, FLAG, FRAME, FrameBuffer, NO_BYTES } from "./frames";
import { NO_TABLE } from "./hpack";

/** The socket of a connection. */
export interface Transport {
  /** Returns how many bytes were written. After a partial write, it must call `drained` later. */
  write(bytes: Uint8Array): number;
  /** Closes the connection without losing what was written. Called once. */
  end(): void;
}

/** A stream as the sender uses it. */
interface FrameSource {
  /** Writes one frame. Returns whether another one can be sent. */
  writeNext(): boolean;
  /** Whether the stream waits for the connection's window. */
  readonly isStarved: boolean;
}

/** Stream data is added to the next write until the write has this size. */
const WRITE_BYTES = 262_144;

/**
 * How long the acknowledgement of a ping is delayed. Go's clients ping after each response unless a
 * ping is outstanding, so an immediate acknowledgement would cause hundreds more.
 */
export const PING_ACK_DELAY_MS = 200;

/** No further responses are produced while this many bytes are queued for the client. */
export const UNREAD_BYTES_MAX = 16_777_216;
/** The most that one stream counts toward that limit, so that it cannot block other calls. */
export const UNREAD_OF_STREAM_MAX = UNREAD_BYTES_MAX / 2;

export class Sender {
  /** The outgoing frames, in order. Call `schedule` after adding one. */
  readonly out = new FrameBuffer();
  /** The send window of the connection. */
  window = DEFAULT_WINDOW;
  /** Control and empty frames received since the last response. */
  framesSinceResponse = 0;
  /** Bytes queued by all streams. Each stream counts up to `UNREAD_OF_STREAM_MAX`. */
  private unreadBytes = 0;
  /** Calls that wait until the client has read more. */
  private readonly waiting: (() => void)[] = [];
  private readonly ready = new Set<FrameSource>();
  /** Streams that wait for the connection's window. */
  private readonly starved = new Set<FrameSource>();
  private isScheduled = false;
  private readonly pings: Uint8Array[] = [];
  private isFull = false;
  private isEnding = false;
  private hasEnded = false;
  private hasSentHeaders = false;

  constructor(private readonly transport: Transport) {}

  schedule(): void {
    if (this.isScheduled || this.isFull) return;
    this.isScheduled = true;
    queueMicrotask(this.flush);
  }

  acknowledgePing(payload: Uint8Array): void {
    this.pings.push(payload);
    if (this.pings.length > 1) return;
    setTimeout(() => {
      for (const ping of this.pings.splice(0)) this.out.frame(FRAME.PING, FLAG.ACK, 0, ping);
      this.schedule();
    }, PING_ACK_DELAY_MS);
  }

  /** Schedules a stream that has something to send. */
  add(stream: FrameSource): void {
    const isNext = this.ready.size === 0 && this.out.length < WRITE_BYTES;
    if (!isNext || this.take(stream)) this.ready.add(stream);
    this.schedule();
  }

  remove(stream: FrameSource): void {
    this.ready.delete(stream);
    this.starved.delete(stream);
  }

  headers(stream: number, block: Uint8Array, flags = 0): void {
    const before = this.hasSentHeaders ? NO_BYTES : NO_TABLE;
    this.hasSentHeaders = true;
    this.framesSinceResponse = 0;
    this.out.frame(FRAME.HEADERS, FLAG.END_HEADERS | flags, stream, before, block);
    this.schedule();
  }

  data(stream: number, bytes: Uint8Array, flags = 0): void {
    this.out.frame(FRAME.DATA, flags, stream, bytes);
    this.window -= bytes.length;
    this.framesSinceResponse = 0;
  }

  adjustWindow(bytes: number): void {
    this.window += bytes;
    if (this.starved.size === 0) return;
    for (const stream of this.starved) this.ready.add(stream);
    this.starved.clear();
    this.schedule();
  }

  /** Adjusts the count of queued bytes. `bytes` is negative when a queue shrinks. */
  countUnread(bytes: number): void {
    this.unreadBytes += bytes;
    if (bytes < 0) this.resumeNext();
  }

  get isUnread(): boolean {
    return this.unreadBytes >= UNREAD_BYTES_MAX;
  }

  /** Resolves when another response may be produced. Returns null if there is no need to wait. */
  whenRead(): Promise<void> | null {
    if (!this.isUnread) return null;
    return new Promise((resolve) => {
      this.waiting.push(resolve);
    });
  }

  /** Resumes one waiting call. It runs for each frame sent and each call ended, so none starves. */
  resumeNext(): void {
    if (!this.isUnread) this.waiting.shift()?.();
  }

  /** Called when the transport is writable again. */
  drained(): void {
    this.isFull = false;
    this.flush();
  }

  /** Closes the transport after the buffered frames. Data still queued in streams is dropped. */
  end(): void {
    this.isEnding = true;
    this.ready.clear();
    this.starved.clear();
    this.schedule();
  }

  private readonly flush = (): void => {
    this.isScheduled = false;
    if (this.hasEnded) this.out.written(this.out.length);
    while (!this.isFull) {
      this.fill();
      if (this.out.length === 0) break;
      this.out.written(this.transport.write(this.out.view()));
      this.isFull = this.out.length > 0;
    }
    if (!this.isEnding || this.isFull || this.hasEnded) return;
    this.hasEnded = true;
    this.transport.end();
  };

  /** Takes one frame from each stream, round-robin. */
  private fill(): void {
    for (const stream of this.ready) {
      if (this.out.length >= WRITE_BYTES) return;
      this.ready.delete(stream);
      if (this.take(stream)) this.ready.add(stream);
    }
  }

  /** Takes a frame from `stream`. Returns whether it can send another. */
  private take(stream: FrameSource): boolean {
    const hasMore = stream.writeNext();
    if (!hasMore && stream.isStarved) this.starved.add(stream);
    return hasMore;
  }
}
