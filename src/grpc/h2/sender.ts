/** The sending half of a connection: frames of all its streams, gathered into one write a turn. */
import { DEFAULT_WINDOW, FLAG, FRAME, FrameBuffer, NO_BYTES } from "./frames";
import { NO_TABLE } from "./hpack";

/** What a connection is written to. */
export interface Transport {
  /** Takes what it can and answers how many bytes that was. After less, it calls for the rest. */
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

/** Data moves from the streams into the next write as long as that has fewer bytes. */
const WRITE_BYTES = 262_144;

/**
 * How long a ping waits for its answer. Go's clients send one after each answer, but none while an
 * earlier one waits: answered at once, they would send hundreds more.
 */
export const PING_ANSWER_MS = 200;

/** While more waits for a client to read it, no further answers are made for it. */
export const UNREAD_BYTES_MAX = 16_777_216;
/** As much of it counts for one stream, so that a single large answer holds up no other call. */
export const UNREAD_OF_STREAM_MAX = UNREAD_BYTES_MAX / 2;

export class Sender {
  /** Frames in the order in which they are sent. Whoever adds one calls `schedule`. */
  readonly out = new FrameBuffer();
  /** What the client still takes on this connection. */
  window = DEFAULT_WINDOW;
  /** Frames of the client that ask for nothing, since something was last answered. */
  framesSinceAnswer = 0;
  /** What the streams have queued, each up to `UNREAD_OF_STREAM_MAX`. */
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

  answerPing(payload: Uint8Array): void {
    this.pings.push(payload);
    if (this.pings.length > 1) return;
    setTimeout(() => {
      for (const ping of this.pings.splice(0)) this.out.frame(FRAME.PING, FLAG.ACK, 0, ping);
      this.schedule();
    }, PING_ANSWER_MS);
  }

  /** `stream` has something to send, and perhaps the window for it. */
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
    this.framesSinceAnswer = 0;
    this.out.frame(FRAME.HEADERS, FLAG.END_HEADERS | flags, stream, before, block);
    this.schedule();
  }

  data(stream: number, bytes: Uint8Array, flags = 0): void {
    this.out.frame(FRAME.DATA, flags, stream, bytes);
    this.window -= bytes.length;
    this.framesSinceAnswer = 0;
  }

  widen(bytes: number): void {
    this.window += bytes;
    if (this.starved.size === 0) return;
    for (const stream of this.starved) this.ready.add(stream);
    this.starved.clear();
    this.schedule();
  }

  /** The queues of streams grow by `bytes`, or shrink. */
  countUnread(bytes: number): void {
    this.unreadBytes += bytes;
    if (bytes < 0) this.resumeNext();
  }

  get isUnread(): boolean {
    return this.unreadBytes >= UNREAD_BYTES_MAX;
  }

  /** Resolves when the client has read enough for another answer; null where it has already. */
  whenRead(): Promise<void> | null {
    if (!this.isUnread) return null;
    return new Promise((resolve) => {
      this.waiting.push(resolve);
    });
  }

  /** One for each frame that is sent and each call that ends, so that none is forgotten. */
  resumeNext(): void {
    if (!this.isUnread) this.waiting.shift()?.();
  }

  /** The transport has room again. */
  drained(): void {
    this.isFull = false;
    this.flush();
  }

  /** Closes behind the frames that wait; what the streams still have is dropped. */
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

  /** Takes a frame from each stream in turn. One with more of them moves behind the others. */
  private fill(): void {
    for (const stream of this.ready) {
      if (this.out.length >= WRITE_BYTES) return;
      this.ready.delete(stream);
      if (this.take(stream)) this.ready.add(stream);
    }
  }

  /** Takes a frame from `stream`; false if it has no other one that can be sent. */
  private take(stream: FrameSource): boolean {
    const hasMore = stream.writeNext();
    if (!hasMore && stream.isStarved) this.starved.add(stream);
    return hasMore;
  }
}
