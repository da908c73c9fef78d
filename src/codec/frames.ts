/**
 * Frames: how messages lie on a byte stream.
 *
 * ```
 * 0       2         3        7      8        12
 * | magic | version | CRC-32 | type | length | body …
 * ```
 *
 * Numbers are big-endian; `length` counts the body; the checksum covers all that follows it, so a
 * flipped type or length is seen as well as a flipped body. A frame that is not exactly this ends
 * the link that carried it: behind a bad length nothing can be trusted to be the start of a frame.
 */
import { crc32 } from "../base/crc32";
import { ByteReader, MalformedError } from "./byte-reader";
import { ByteWriter } from "./byte-writer";

export const frameMagic = 0xba15;
export const frameVersion = 1;
/** Units: bytes. */
export const frameHeaderBytes = 12;
const at = { checksum: 3, type: 7 } as const;

export const frameTypes = {
  hello: 1,
  helloAccepted: 2,
  refused: 3,
  message: 4,
  ping: 5,
  pong: 6,
} as const;
export type FrameType = keyof typeof frameTypes;

/** Bounds on what a stream may make us hold. Units: bytes. */
export interface FrameLimits {
  /** Largest body of one frame. */
  readonly frameBytesMax: number;
  /** Most that messages may wait to be written to one peer. */
  readonly queueBytesMax: number;
}
/** What greetings, pings and pongs may queue beyond it: a full queue must not look like death. */
export const controlBytesReserve = 64 * 1024;
export const defaultFrameLimits: FrameLimits = {
  frameBytesMax: 8 * 1024 * 1024,
  queueBytesMax: 32 * 1024 * 1024,
};

const typeNames = new Map(
  Object.entries(frameTypes).map(([name, type]) => [type, name]),
) as ReadonlyMap<number, FrameType>;

/** What a header says of the frame it stands before. */
interface FrameHeader {
  readonly type: FrameType;
  readonly bodyBytes: number;
  readonly checksum: number;
}

/** Called for each whole frame; false stops the reading of this chunk. */
export type FrameListener = (type: FrameType, body: Uint8Array) => boolean;

/**
 * Queues frames until a stream takes them. Invariant: what waits is bounded by `queueBytesMax` and
 * the reserve.
 */
export class FrameWriter {
  readonly #writer = new ByteWriter();
  /** How many bytes of what the writer holds the stream has taken. */
  #taken = 0;

  constructor(private readonly limits: FrameLimits = defaultFrameLimits) {}

  /** Units: bytes. */
  get pendingBytes(): number {
    return this.#writer.length - this.#taken;
  }

  /** Queues one frame, or answers false where a limit forbids it. The body is copied. */
  append(type: FrameType, body: Uint8Array = noBody): boolean {
    const frameBytes = frameHeaderBytes + body.length;
    if (body.length > this.limits.frameBytesMax) return false;
    const reserve = type === "message" ? 0 : controlBytesReserve;
    if (this.pendingBytes + frameBytes > this.limits.queueBytesMax + reserve) return false;
    // Moving the rest to the front is worth it only where that frees at least half.
    if (this.#taken > this.pendingBytes) this.#discardTaken();
    const writer = this.#writer;
    const start = writer.length;
    writer
      .u8(frameMagic >>> 8)
      .u8(frameMagic & 0xff)
      .u8(frameVersion)
      .u32(0)
      .u8(frameTypes[type])
      .u32(body.length)
      .append(body);
    const checksum = crc32(writer.bytes.subarray(start + at.type, writer.length));
    writer.view.setInt32(start + at.checksum, checksum | 0);
    return true;
  }

  /**
   * Offers what waits to `write`, which answers how many bytes it took; the rest stays queued.
   * True when nothing waits any more.
   */
  flush(write: (bytes: Uint8Array) => number): boolean {
    const { bytes, length } = this.#writer;
    if (this.pendingBytes > 0) this.#taken += write(bytes.subarray(this.#taken, length));
    if (this.pendingBytes > 0) return false;
    this.#discardTaken();
    return true;
  }

  #discardTaken(): void {
    this.#writer.discard(this.#taken);
    this.#taken = 0;
  }
}

/**
 * Cuts a stream of chunks back into frames. A frame that lies whole in one chunk is a view on that
 * chunk; only one that spans chunks is gathered, in a buffer that grows with what has really
 * arrived, never with what a header claims.
 */
export class FrameReader {
  private gathered = new Uint8Array(0);
  private gatheredBytes = 0;

  /** `bodyBytesMax` may be changed between chunks: strangers get little. */
  constructor(public bodyBytesMax: number = defaultFrameLimits.frameBytesMax) {}

  /**
   * Reads all frames that `chunk` completes. Bodies are views that live as long as their owner
   * keeps them. Errors: `MalformedError`; the reader is of no use after.
   */
  read(chunk: Uint8Array, onFrame: FrameListener): void {
    let rest = chunk;
    if (this.gatheredBytes > 0) {
      const taken = this.gather(rest);
      if (taken === null) return;
      rest = rest.subarray(taken);
      const frame = this.gathered.subarray(0, this.gatheredBytes);
      // The frame's views own the buffer now: the next spanning frame gets a new one.
      this.gathered = new Uint8Array(0);
      this.gatheredBytes = 0;
      if (!deliver(this.header(frame), frame, onFrame)) return;
    }
    while (rest.length >= frameHeaderBytes) {
      const header = this.header(rest);
      const frameBytes = frameHeaderBytes + header.bodyBytes;
      if (rest.length < frameBytes) break;
      if (!deliver(header, rest, onFrame) || rest.length === frameBytes) return;
      rest = rest.subarray(frameBytes);
    }
    if (rest.length > 0) this.keep(rest);
  }

  /** Adds from `chunk` to the gathered frame; how much it took to complete it, else null. */
  private gather(chunk: Uint8Array): number | null {
    let taken = 0;
    if (this.gatheredBytes < frameHeaderBytes) {
      const missing = frameHeaderBytes - this.gatheredBytes;
      taken = Math.min(missing, chunk.length);
      this.keep(chunk.subarray(0, taken));
      if (taken < missing) return null;
    }
    const frameBytes = frameHeaderBytes + this.header(this.gathered).bodyBytes;
    const missing = frameBytes - this.gatheredBytes;
    const more = Math.min(missing, chunk.length - taken);
    this.keep(chunk.subarray(taken, taken + more));
    return more < missing ? null : taken + more;
  }

  private keep(bytes: Uint8Array): void {
    const needed = this.gatheredBytes + bytes.length;
    if (needed > this.gathered.length) {
      const grown = new Uint8Array(Math.max(needed, this.gathered.length * 2, 256));
      grown.set(this.gathered.subarray(0, this.gatheredBytes));
      this.gathered = grown;
    }
    this.gathered.set(bytes, this.gatheredBytes);
    this.gatheredBytes = needed;
  }

  private header(bytes: Uint8Array): FrameHeader {
    const reader = new ByteReader("frame", bytes);
    if (reader.u16() !== frameMagic) reader.fail("no magic");
    const version = reader.u8();
    if (version !== frameVersion) reader.fail(`version ${version}`);
    const checksum = reader.u32();
    const typeNumber = reader.u8();
    const type = typeNames.get(typeNumber) ?? reader.fail(`type ${typeNumber}`);
    const bodyBytes = reader.u32();
    if (bodyBytes > this.bodyBytesMax) {
      reader.fail(`${bodyBytes} bytes where at most ${this.bodyBytesMax} are taken`);
    }
    return { type, bodyBytes, checksum };
  }
}

/** Checks the frame with which `bytes` begin, and hands it on. */
function deliver(header: FrameHeader, bytes: Uint8Array, onFrame: FrameListener): boolean {
  const end = frameHeaderBytes + header.bodyBytes;
  if (crc32(bytes.subarray(at.type, end)) !== header.checksum) {
    throw new MalformedError("frame", "wrong checksum");
  }
  return onFrame(header.type, bytes.subarray(frameHeaderBytes, end));
}

const noBody = new Uint8Array(0);
