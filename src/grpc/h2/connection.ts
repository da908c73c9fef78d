/** A connection of a client: acts on its frames, and keeps its streams. Source: RFC 9113. */
import {
  ConnectionError,
  FrameReader,
  protocolError,
  uint32,
  withoutPadding,
} from "./frame-reader";
import {
  DEFAULT_WINDOW,
  ERROR,
  type ErrorCode,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  NO_BYTES,
  SETTING,
  WINDOW_MAX,
} from "./frames";
import { CompressionError, HeaderDecoder, type HeaderField } from "./hpack";
import { type RequestFields, requestFields } from "./request-fields";
import { Sender, type Transport } from "./sender";
import { Http2Stream, type StreamHandler } from "./stream";

/** Takes up a new stream; `fields` is null where they had more than `HEADER_BYTES_MAX`. */
export type Accept = (stream: Http2Stream, fields: RequestFields | null) => StreamHandler;

/** Streams of a connection at a time. One that was taken back counts until its call has ended. */
export const STREAMS_MAX = 10_000;
/** Names and values of a request's header fields. */
export const HEADER_BYTES_MAX = 16_384;
/** Frames within a second that ask for nothing, if nothing is answered between them. */
export const IDLE_FRAMES_MAX = 1_000;
/** What all streams together may have on the way. It is given back on arrival. */
const CONNECTION_WINDOW = 1_048_576;
/** The largest valid value of `SETTINGS_MAX_FRAME_SIZE`. */
const FRAME_SIZE_SETTING_MAX = 2 ** 24 - 1;

export class Http2Connection {
  private readonly sender: Sender;
  private readonly streams = new Map<number, Http2Stream>();
  private readonly decoder = new HeaderDecoder();
  private readonly reader = new FrameReader(this.onFrame.bind(this));
  private hasSettings = false;
  private lastStream = 0;
  /** The last one that was taken up: none is after `drain`. */
  private lastTaken = 0;
  private receiveWindow = CONNECTION_WINDOW;
  /** The send window that new streams begin with. */
  private streamWindow = DEFAULT_WINDOW;
  private lastFields: readonly HeaderField[] | null = null;
  private lastRequest: RequestFields | null = null;
  private state: "open" | "draining" | "closed" = "open";
  private idleSinceMs = 0;
  private silence: "heard" | "quiet" | "asked" = "heard";

  constructor(
    transport: Transport,
    private readonly accept: Accept,
  ) {
    this.sender = new Sender(transport);
    const { out } = this.sender;
    out.settings([
      [SETTING.MAX_CONCURRENT_STREAMS, STREAMS_MAX],
      [SETTING.MAX_HEADER_LIST_SIZE, HEADER_BYTES_MAX],
    ]);
    out.windowUpdate(0, CONNECTION_WINDOW - DEFAULT_WINDOW);
    this.sender.schedule();
  }

  /** Reads what follows the preface. `bytes` belongs to the connection from then on. */
  receive(bytes: Uint8Array): void {
    this.silence = "heard";
    if (this.state === "closed") return;
    try {
      this.reader.read(bytes);
    } catch (error) {
      if (error instanceof ConnectionError) this.fail(error.code, error.message);
      else if (error instanceof CompressionError) this.fail(ERROR.COMPRESSION_ERROR, error.message);
      else throw error;
    }
  }

  /** The transport has room again. */
  drained(): void {
    this.sender.drained();
  }

  /** The client is gone. */
  lost(): void {
    this.state = "closed";
    for (const stream of this.streams.values()) stream.abort(null);
  }

  /** Takes up no more streams, and closes when the present ones have ended. */
  drain(): void {
    if (this.state !== "open") return;
    this.state = "draining";
    this.sender.out.goAway(this.lastTaken, ERROR.NO_ERROR, "the node stops");
    this.sender.schedule();
    for (const stream of this.streams.values()) stream.handler?.onDrain();
    this.endIfDrained();
  }

  /**
   * Asks a client that was silent since the last call for a sign of life. False if it has not
   * answered the last question.
   */
  isAlive(): boolean {
    if (this.silence === "asked") return false;
    if (this.silence === "quiet") {
      this.silence = "asked";
      this.sender.out.frame(FRAME.PING, 0, 0, new Uint8Array(8));
      this.sender.schedule();
    } else this.silence = "quiet";
    return true;
  }

  private fail(code: ErrorCode, reason: string): void {
    this.sender.out.goAway(this.lastTaken, code, reason);
    this.lost();
    this.sender.end();
  }

  private endIfDrained(): void {
    if (this.state === "draining" && this.streams.size === 0) this.sender.end();
  }

  private readonly forget = ({ id }: Http2Stream): void => {
    this.streams.delete(id);
    this.endIfDrained();
  };

  private onFrame(type: number, flags: number, id: number, payload: Uint8Array): void {
    if (this.state === "closed") return;
    if (!this.hasSettings && type !== FRAME.SETTINGS) throw protocolError("settings come first");
    switch (type) {
      case FRAME.DATA:
        this.onData(flags, id, payload);
        break;
      case FRAME.HEADERS:
        this.onHeaders(id, (flags & FLAG.END_STREAM) !== 0, payload);
        break;
      case FRAME.WINDOW_UPDATE:
        this.onWindowUpdate(id, payload);
        break;
      case FRAME.RST_STREAM: {
        assertSize(payload.length === 4);
        const stream = this.streamOf(id);
        if (!stream?.hasAnswered) this.countIdleFrame();
        stream?.abort(null);
        break;
      }
      case FRAME.SETTINGS:
        this.onSettings(flags, id, payload);
        break;
      case FRAME.PING:
        this.onPing(flags, id, payload);
        break;
      case FRAME.PUSH_PROMISE:
        throw protocolError("clients promise nothing");
      case FRAME.PRIORITY:
        if (id === 0) throw protocolError("PRIORITY needs a stream");
        assertSize(payload.length === 5);
        this.countIdleFrame();
        break;
      case FRAME.GOAWAY:
        if (id !== 0) throw protocolError("GOAWAY applies to the whole connection");
        assertSize(payload.length >= 8);
        this.countIdleFrame();
        break;
      default:
        // Frames of unknown types are ignored.
        this.countIdleFrame();
    }
  }

  /** null for one that has ended: what was on its way meanwhile is ignored. */
  private streamOf(id: number): Http2Stream | null {
    if (id === 0 || id % 2 === 0 || id > this.lastStream) {
      throw protocolError(`there is no stream ${id}`);
    }
    return this.streams.get(id) ?? null;
  }

  private onData(flags: number, id: number, payload: Uint8Array): void {
    this.receiveWindow -= payload.length;
    if (this.receiveWindow < 0)
      throw new ConnectionError(ERROR.FLOW_CONTROL_ERROR, "too much data");
    if (this.receiveWindow < CONNECTION_WINDOW / 2) {
      this.sender.out.windowUpdate(0, CONNECTION_WINDOW - this.receiveWindow);
      this.receiveWindow = CONNECTION_WINDOW;
      this.sender.schedule();
    }
    const data = withoutPadding(flags & FLAG.PADDED, payload);
    const isLast = (flags & FLAG.END_STREAM) !== 0;
    if (data.length === 0 && !isLast) this.countIdleFrame();
    const stream = this.streamOf(id);
    if (stream === null || stream.isClosed) return;
    stream.receiveWindow -= payload.length;
    if (stream.hasClientEnded) stream.abort(ERROR.STREAM_CLOSED);
    else if (stream.receiveWindow < 0) stream.abort(ERROR.FLOW_CONTROL_ERROR);
    else {
      stream.hasClientEnded = isLast;
      stream.handler?.onData(data, isLast);
    }
  }

  private onHeaders(id: number, isLast: boolean, block: Uint8Array): void {
    const fields = this.decoder.decode(block, HEADER_BYTES_MAX);
    if (id > this.lastStream) this.open(id, isLast, fields);
    else if (isLast) this.onTrailers(id);
    else this.streamOf(id)?.abort(ERROR.PROTOCOL_ERROR);
  }

  private onTrailers(id: number): void {
    const stream = this.streamOf(id);
    if (stream === null || stream.isClosed) return;
    if (stream.hasClientEnded) stream.abort(ERROR.STREAM_CLOSED);
    else {
      stream.hasClientEnded = true;
      stream.handler?.onData(NO_BYTES, true);
    }
  }

  private open(id: number, isLast: boolean, fields: readonly HeaderField[] | null): void {
    if (id % 2 === 0) throw protocolError(`clients open no stream ${id}`);
    this.lastStream = id;
    // The client has been told that it must ask elsewhere.
    if (this.state === "draining") return;
    this.lastTaken = id;
    const stream = new Http2Stream(id, this.sender, this.streamWindow, this.forget);
    const request = this.requestOf(fields);
    if (this.streams.size >= STREAMS_MAX) stream.abort(ERROR.REFUSED_STREAM);
    else if (fields !== null && request === null) stream.abort(ERROR.PROTOCOL_ERROR);
    else {
      this.streams.set(id, stream);
      stream.hasClientEnded = isLast;
      stream.handler = this.accept(stream, request);
      if (isLast) stream.handler.onData(NO_BYTES, true);
    }
  }

  /** Equal calls share the list of their fields, and so what is made of it. */
  private requestOf(fields: readonly HeaderField[] | null): RequestFields | null {
    if (fields !== this.lastFields) {
      this.lastFields = fields;
      this.lastRequest = fields === null ? null : requestFields(fields);
    }
    return this.lastRequest;
  }

  private onWindowUpdate(id: number, payload: Uint8Array): void {
    assertSize(payload.length === 4);
    const bytes = uint32(payload, 0) & WINDOW_MAX;
    const stream = id === 0 ? null : this.streamOf(id);
    if (id !== 0 && bytes === 0) stream?.abort(ERROR.PROTOCOL_ERROR);
    else if (id !== 0) stream?.widen(bytes);
    else if (bytes === 0) throw protocolError("a window grows by nothing");
    else {
      this.sender.widen(bytes);
      assertWindow(this.sender.window);
    }
  }

  private onSettings(flags: number, id: number, payload: Uint8Array): void {
    const isAnswer = (flags & FLAG.ACK) !== 0;
    assertSize(payload.length % 6 === 0 && !(isAnswer && payload.length > 0));
    if (id !== 0) throw protocolError("settings are of the whole connection");
    this.hasSettings = true;
    if (isAnswer) return;
    this.countIdleFrame();
    for (let at = 0; at < payload.length; at += 6) {
      this.applySetting(uint32(payload, at) >>> 16, uint32(payload, at + 2));
    }
    this.sender.out.frame(FRAME.SETTINGS, FLAG.ACK, 0, NO_BYTES);
    this.sender.schedule();
  }

  /** Identifiers have 16 bits, and unknown ones are ignored (section 6.5.2). */
  private applySetting(setting: number, value: number): void {
    if (setting === SETTING.INITIAL_WINDOW_SIZE) this.resizeWindows(value);
    if (setting === SETTING.ENABLE_PUSH && value > 1) throw protocolError("invalid ENABLE_PUSH");
    const isFrameSize = value >= FRAME_BYTES_MAX && value <= FRAME_SIZE_SETTING_MAX;
    if (setting === SETTING.MAX_FRAME_SIZE && !isFrameSize) {
      throw protocolError("invalid MAX_FRAME_SIZE");
    }
  }

  /** Open streams change by the difference; what was sent already stays counted. */
  private resizeWindows(window: number): void {
    assertWindow(window);
    const change = window - this.streamWindow;
    for (const stream of this.streams.values()) {
      if (!stream.isClosed) assertWindow(stream.sendWindow + change);
      stream.widen(change);
    }
    this.streamWindow = window;
  }

  private onPing(flags: number, id: number, payload: Uint8Array): void {
    assertSize(payload.length === 8);
    if (id !== 0) throw protocolError("pings are of the whole connection");
    if ((flags & FLAG.ACK) !== 0) return;
    this.countIdleFrame();
    this.sender.answerPing(payload);
  }

  private countIdleFrame(): void {
    const { sender } = this;
    if (sender.framesSinceAnswer === 0) this.idleSinceMs = performance.now();
    if (++sender.framesSinceAnswer <= IDLE_FRAMES_MAX) return;
    // Go's client pings less often if it is told so in these words.
    if (performance.now() - this.idleSinceMs < 1000) {
      throw new ConnectionError(ERROR.ENHANCE_YOUR_CALM, "too_many_pings");
    }
    sender.framesSinceAnswer = 0;
  }
}

function assertSize(isRight: boolean): void {
  if (!isRight) throw new ConnectionError(ERROR.FRAME_SIZE_ERROR, "a frame has the wrong size");
}

function assertWindow(bytes: number): void {
  if (bytes > WINDOW_MAX) {
    throw new ConnectionError(ERROR.FLOW_CONTROL_ERROR, "the window is too large");
  }
}
