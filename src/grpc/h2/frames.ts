/** The frames of HTTP/2 as they are written. Source: RFC 9113, sections 4 and 6. */

export const PREFACE = new TextEncoder().encode("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
export const FRAME_HEADER_BYTES = 9;
/** What every receiver accepts, and the most that is accepted here. */
export const FRAME_BYTES_MAX = 16_384;
/** Of streams and connections, until somebody says otherwise. */
export const DEFAULT_WINDOW = 65_535;
export const WINDOW_MAX = 2 ** 31 - 1;
export const NO_BYTES = new Uint8Array(0);

export const FRAME = {
  DATA: 0,
  HEADERS: 1,
  PRIORITY: 2,
  RST_STREAM: 3,
  SETTINGS: 4,
  PUSH_PROMISE: 5,
  PING: 6,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9,
} as const;

export const FLAG = { ACK: 1, END_STREAM: 1, END_HEADERS: 4, PADDED: 8, PRIORITY: 32 } as const;

export const SETTING = {
  ENABLE_PUSH: 2,
  INITIAL_WINDOW_SIZE: 4,
  MAX_FRAME_SIZE: 5,
  MAX_CONCURRENT_STREAMS: 3,
  MAX_HEADER_LIST_SIZE: 6,
} as const;

export const ERROR = {
  NO_ERROR: 0,
  PROTOCOL_ERROR: 1,
  INTERNAL_ERROR: 2,
  FLOW_CONTROL_ERROR: 3,
  STREAM_CLOSED: 5,
  FRAME_SIZE_ERROR: 6,
  REFUSED_STREAM: 7,
  CANCEL: 8,
  COMPRESSION_ERROR: 9,
  ENHANCE_YOUR_CALM: 11,
} as const;
export type ErrorCode = (typeof ERROR)[keyof typeof ERROR];

const FIRST_BYTES = 1024;
const KEPT_BYTES_MAX = 65_536;
/** So few bytes are copied sooner than the runtime's own copy begins. */
const COPIED_SINGLY_MAX = 64;

/** Frames that wait for the next write of a connection. */
export class FrameBuffer {
  private bytes = new Uint8Array(FIRST_BYTES);
  private start = 0;
  private end = 0;

  get length(): number {
    return this.end - this.start;
  }

  /** What is to be written; valid until the next change. */
  view(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }

  /** Forgets what was written. An idle connection keeps little memory. */
  written(count: number): void {
    this.start += count;
    if (this.start < this.end) return;
    this.start = 0;
    this.end = 0;
    if (this.bytes.length > KEPT_BYTES_MAX) this.bytes = new Uint8Array(FIRST_BYTES);
  }

  /** A frame of one or two parts. */
  frame(type: number, flags: number, stream: number, payload: Uint8Array, rest?: Uint8Array): void {
    const length = payload.length + (rest?.length ?? 0);
    this.header(type, flags, stream, length);
    this.append(payload);
    if (rest !== undefined) this.append(rest);
  }

  settings(settings: readonly (readonly [setting: number, value: number])[]): void {
    this.header(FRAME.SETTINGS, 0, 0, 6 * settings.length);
    for (const [setting, value] of settings) {
      this.bytes[this.end++] = setting >>> 8;
      this.bytes[this.end++] = setting;
      this.uint32(value);
    }
  }

  reset(stream: number, code: ErrorCode): void {
    this.header(FRAME.RST_STREAM, 0, stream, 4);
    this.uint32(code);
  }

  /** Lets the other side send `bytes` more; stream 0 is the whole connection. */
  windowUpdate(stream: number, bytes: number): void {
    this.header(FRAME.WINDOW_UPDATE, 0, stream, 4);
    this.uint32(bytes);
  }

  /** `last` is the last stream that was taken up: what came behind it may be sent elsewhere. */
  goAway(last: number, code: ErrorCode, reason: string): void {
    const text = new TextEncoder().encode(reason);
    this.header(FRAME.GOAWAY, 0, 0, 8 + text.length);
    this.uint32(last);
    this.uint32(code);
    this.append(text);
  }

  /** Makes room for the payload, too. */
  private header(type: number, flags: number, stream: number, length: number): void {
    this.reserve(FRAME_HEADER_BYTES + length);
    const { bytes } = this;
    bytes[this.end++] = length >>> 16;
    bytes[this.end++] = length >>> 8;
    bytes[this.end++] = length;
    bytes[this.end++] = type;
    bytes[this.end++] = flags;
    this.uint32(stream);
  }

  private uint32(value: number): void {
    this.bytes[this.end++] = value >>> 24;
    this.bytes[this.end++] = value >>> 16;
    this.bytes[this.end++] = value >>> 8;
    this.bytes[this.end++] = value;
  }

  private append(bytes: Uint8Array): void {
    const { end, bytes: target } = this;
    if (bytes.length > COPIED_SINGLY_MAX) target.set(bytes, end);
    else for (let at = 0; at < bytes.length; at++) target[end + at] = bytes[at] ?? 0;
    this.end += bytes.length;
  }

  private reserve(count: number): void {
    if (this.end + count <= this.bytes.length) return;
    const { length } = this;
    const enough = length + count <= this.bytes.length;
    const target = enough ? this.bytes : new Uint8Array(2 * (length + count));
    target.set(this.view());
    this.bytes = target;
    this.start = 0;
    this.end = length;
  }
}
