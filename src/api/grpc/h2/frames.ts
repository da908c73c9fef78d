/** HTTP/2 frame constants and serialization. Source: RFC 9113, sections 4 and 6. */

export const PREFACE = new TextEncoder().encode("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
export const FRAME_HEADER_BYTES = 9;
/** The payload size that every receiver must accept, and the largest that this server accepts. */
export const FRAME_BYTES_MAX = 16_384;
/** The initial flow-control window of streams and connections. */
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

const INITIAL_BYTES = 1024;
const RETAINED_BYTES_MAX = 65_536;
const SPARE_BYTES_MAX = 1_048_576;
/** Up to this size, a loop copies bytes faster than `Uint8Array.set`. */
const LOOP_COPY_BYTES_MAX = 64;

/** Buffers frames for the next write on a connection. */
export class FrameBuffer {
  /** An unused large array. Reusing it saves growing one for each large response. */
  private static spare: Uint8Array = NO_BYTES;
  private bytes: Uint8Array = new Uint8Array(INITIAL_BYTES);
  private start = 0;
  private end = 0;

  get length(): number {
    return this.end - this.start;
  }

  /** Returns the unwritten bytes. The view is valid until the buffer changes. */
  view(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }

  /** Discards `count` written bytes. An empty buffer shrinks, so idle connections stay small. */
  written(count: number): void {
    this.start += count;
    if (this.start < this.end) return;
    this.start = 0;
    this.end = 0;
    if (this.bytes.length <= RETAINED_BYTES_MAX) return;
    if (this.bytes.length <= SPARE_BYTES_MAX) FrameBuffer.spare = this.bytes;
    this.bytes = new Uint8Array(INITIAL_BYTES);
  }

  /** Appends a frame whose payload is `payload` followed by `rest`. */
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

  /** Lets the peer send `bytes` more. Stream 0 refers to the whole connection. */
  windowUpdate(stream: number, bytes: number): void {
    this.header(FRAME.WINDOW_UPDATE, 0, stream, 4);
    this.uint32(bytes);
  }

  /** `last` is the last accepted stream. The client may retry later streams elsewhere. */
  goAway(last: number, code: ErrorCode, reason: string): void {
    const text = new TextEncoder().encode(reason);
    this.header(FRAME.GOAWAY, 0, 0, 8 + text.length);
    this.uint32(last);
    this.uint32(code);
    this.append(text);
  }

  /** Writes a frame header, and reserves space for the payload. */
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
    if (bytes.length > LOOP_COPY_BYTES_MAX) target.set(bytes, end);
    else for (let at = 0; at < bytes.length; at++) target[end + at] = bytes[at] ?? 0;
    this.end += bytes.length;
  }

  private reserve(count: number): void {
    if (this.end + count <= this.bytes.length) return;
    const { length } = this;
    const enough = length + count <= this.bytes.length;
    const target = enough ? this.bytes : FrameBuffer.allocate(length + count);
    target.set(this.view());
    this.bytes = target;
    this.start = 0;
    this.end = length;
  }

  /** Returns an array of at least `byteLength` bytes. It can contain old data. */
  private static allocate(byteLength: number): Uint8Array {
    if (byteLength < FRAME_BYTES_MAX || byteLength > FrameBuffer.spare.length) {
      return new Uint8Array(2 * byteLength);
    }
    const { spare } = FrameBuffer;
    FrameBuffer.spare = NO_BYTES;
    return spare;
  }
}
