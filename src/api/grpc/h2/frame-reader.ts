/** Splits a connection's bytes into frames, and reassembles header blocks (RFC 9113). */
import {
  ERROR,
  type ErrorCode,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  NO_BYTES,
} from "./frames";

/** A protocol violation that closes the whole connection. */
export class ConnectionError extends Error {
  constructor(
    readonly code: ErrorCode,
    message: string,
  ) {
    super(message);
  }
}

export const protocolError = (message: string): ConnectionError =>
  new ConnectionError(ERROR.PROTOCOL_ERROR, message);

/** Receives each frame. A reassembled header block arrives as one HEADERS frame. */
export type OnFrame = (type: number, flags: number, stream: number, payload: Uint8Array) => void;

/** The maximum size of a compressed header block, including its frame headers. */
export const HEADER_BLOCK_BYTES_MAX = 32_768;

interface HeaderBlock {
  readonly flags: number;
  readonly stream: number;
  readonly parts: Uint8Array[];
  bytes: number;
}

export class FrameReader {
  /** The start of a frame that isn't complete yet. */
  private rest: Uint8Array = NO_BYTES;
  private block: HeaderBlock | null = null;

  constructor(private readonly onFrame: OnFrame) {}

  /** Throws `ConnectionError`, and passes on errors from `onFrame`. */
  read(received: Uint8Array): void {
    const bytes = this.rest.length === 0 ? received : Buffer.concat([this.rest, received]);
    let at = 0;
    while (bytes.length - at >= FRAME_HEADER_BYTES) {
      const length = uint32(bytes, at) >>> 8;
      if (length > FRAME_BYTES_MAX) {
        throw new ConnectionError(ERROR.FRAME_SIZE_ERROR, `a frame of ${length} bytes`);
      }
      const start = at + FRAME_HEADER_BYTES;
      if (start + length > bytes.length) break;
      const stream = uint32(bytes, at + 5) & 0x7fff_ffff;
      const payload = bytes.subarray(start, start + length);
      this.handleFrame(bytes[at + 3] ?? 0, bytes[at + 4] ?? 0, stream, payload);
      at = start + length;
    }
    this.rest = at === bytes.length ? NO_BYTES : bytes.subarray(at);
  }

  private handleFrame(type: number, flags: number, stream: number, payload: Uint8Array): void {
    const { block } = this;
    const isContinuation = type === FRAME.CONTINUATION && block?.stream === stream;
    if (!isContinuation && (block !== null || type === FRAME.CONTINUATION)) {
      throw protocolError("the parts of a header block must follow each other");
    }
    if (type === FRAME.HEADERS && (flags & FLAG.END_HEADERS) === 0) {
      this.block = { flags, stream, parts: [withoutPadding(flags, payload)], bytes: 0 };
    } else if (block !== null) this.appendContinuation(block, flags, payload);
    else if (type === FRAME.HEADERS) {
      this.onFrame(type, flags, stream, withoutPadding(flags, payload));
    } else this.onFrame(type, flags, stream, payload);
  }

  private appendContinuation(block: HeaderBlock, flags: number, payload: Uint8Array): void {
    block.parts.push(payload);
    block.bytes += FRAME_HEADER_BYTES + payload.length;
    if (block.bytes > HEADER_BLOCK_BYTES_MAX) {
      throw new ConnectionError(ERROR.ENHANCE_YOUR_CALM, "too many header fields");
    }
    if ((flags & FLAG.END_HEADERS) === 0) return;
    this.block = null;
    this.onFrame(FRAME.HEADERS, block.flags, block.stream, Buffer.concat(block.parts));
  }
}

/** Strips the padding from a HEADERS or DATA payload, and the priority from HEADERS. */
export function withoutPadding(flags: number, payload: Uint8Array): Uint8Array {
  if ((flags & (FLAG.PADDED | FLAG.PRIORITY)) === 0) return payload;
  const isPadded = (flags & FLAG.PADDED) !== 0;
  const start = (isPadded ? 1 : 0) + ((flags & FLAG.PRIORITY) === 0 ? 0 : 5);
  const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0);
  if (start > end) throw protocolError("a frame has more padding than bytes");
  return payload.subarray(start, end);
}

export const uint32 = (bytes: Uint8Array, at: number): number =>
  (((bytes[at] ?? 0) << 24) |
    ((bytes[at + 1] ?? 0) << 16) |
    ((bytes[at + 2] ?? 0) << 8) |
    (bytes[at + 3] ?? 0)) >>>
  0;
