/** The framing of gRPC messages in the body of a request or response. */
import { gunzipSync } from "node:zlib";
import { GrpcError, STATUS } from "./calls";
import { uint32 } from "./h2/frame-reader";

/** The default limit. It fits 1.5 MiB of keys and values with the fields around them. */
export const MESSAGE_BYTES_MAX = 2_097_152;
/** The largest message that gRPC clients can receive. */
export const RESPONSE_BYTES_MAX = 2 ** 31 - 1;
/** Each message is prefixed with a compression flag and a 32-bit length. */
export const PREFIX_BYTES = 5;

/** Splits a body into messages. */
export class MessageReader {
  private parts: Uint8Array[] = [];
  private bytes = 0;
  /** How many buffered bytes are needed to complete the next prefix or message. */
  private needed = PREFIX_BYTES;

  /** `encoding` is the call's `grpc-encoding`: `gzip` or `identity`. */
  constructor(
    private readonly encoding: string,
    private readonly bytesMax = MESSAGE_BYTES_MAX,
  ) {}

  /** How many bytes of the current message are still missing. */
  get missingBytes(): number {
    return this.needed - this.bytes;
  }

  /** The size of the current message, or 0 until its prefix is complete. */
  get messageBytes(): number {
    return this.needed - PREFIX_BYTES;
  }

  get isWithinMessage(): boolean {
    return this.bytes > 0;
  }

  /**
   * Returns the messages that `part` completes. Uncompressed ones share its memory. Throws
   * `GrpcError` if a message is too large or cannot be decompressed.
   */
  read(part: Uint8Array): readonly Uint8Array[] {
    this.parts.push(part);
    this.bytes += part.length;
    if (this.bytes < this.needed) return [];
    const all = this.parts.length === 1 ? part : Buffer.concat(this.parts);
    const messages: Uint8Array[] = [];
    let at = 0;
    this.needed = PREFIX_BYTES;
    while (all.length - at >= PREFIX_BYTES) {
      this.needed = PREFIX_BYTES + readLength(all, at, this.bytesMax);
      if (all.length - at < this.needed) break;
      const message = all.subarray(at + PREFIX_BYTES, at + this.needed);
      messages.push(all[at] === 0 ? message : this.decompressed(message));
      at += this.needed;
      this.needed = PREFIX_BYTES;
    }
    this.bytes = all.length - at;
    this.parts = this.bytes === 0 ? [] : [all.subarray(at)];
    return messages;
  }

  /** Drops the incomplete message. */
  discard(): void {
    this.parts = [];
  }

  private decompressed(message: Uint8Array): Uint8Array {
    if (this.encoding !== "gzip") {
      throw new GrpcError(STATUS.INTERNAL, "a message is compressed without grpc-encoding");
    }
    try {
      return gunzipSync(message, { maxOutputLength: this.bytesMax });
    } catch (error) {
      const isTooLarge =
        error instanceof Error && "code" in error && error.code === "ERR_BUFFER_TOO_LARGE";
      throw isTooLarge
        ? new GrpcError(
            STATUS.RESOURCE_EXHAUSTED,
            `grpc: received message after decompression larger than max ${this.bytesMax}`,
          )
        : new GrpcError(STATUS.INTERNAL, "grpc: failed to decompress the received message");
    }
  }
}

function readLength(body: Uint8Array, at: number, bytesMax: number): number {
  const length = uint32(body, at + 1);
  if (length > bytesMax) {
    throw new GrpcError(
      STATUS.RESOURCE_EXHAUSTED,
      `grpc: received message larger than max (${length} vs. ${bytesMax})`,
    );
  }
  return length;
}

/** Writes the length into the prefix of an uncompressed message. */
export function writeLength(message: Uint8Array, length = message.length - PREFIX_BYTES): void {
  message[1] = length >>> 24;
  message[2] = length >>> 16;
  message[3] = length >>> 8;
  message[4] = length;
}
