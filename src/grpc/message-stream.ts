/** The framing of gRPC messages in the body of a request or response. */
import { gunzipSync } from "node:zlib";
import { GrpcError, STATUS } from "./calls";
import { uint32 } from "./h2/frame-reader";

/** Fits 1.5 MiB of keys and values with the fields around them. */
export const MESSAGE_BYTES_MAX = 2_097_152;
/** Before each message: a byte that tells whether it is compressed, and its length. */
export const PREFIX_BYTES = 5;

/** Cuts a body into messages. */
export class MessageReader {
  private parts: Uint8Array[] = [];
  private bytes = 0;
  /** With how many bytes the next prefix or message is complete. */
  private needed = PREFIX_BYTES;

  /** `encoding` is that of compressed messages: `gzip`, or `identity` for none. */
  constructor(private readonly encoding: string) {}

  /** How much of the present message is still to come. */
  get missingBytes(): number {
    return this.needed - this.bytes;
  }

  get isWithinMessage(): boolean {
    return this.bytes > 0;
  }

  /**
   * The messages that are complete with `part`. They share its memory unless they were compressed.
   * **Errors**: `GrpcError` for one that is too large or can't be decompressed.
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
      this.needed = PREFIX_BYTES + lengthOf(all, at);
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

  private decompressed(message: Uint8Array): Uint8Array {
    if (this.encoding !== "gzip") {
      throw new GrpcError(STATUS.INTERNAL, "a message is compressed in no announced encoding");
    }
    try {
      return gunzipSync(message, { maxOutputLength: MESSAGE_BYTES_MAX });
    } catch (error) {
      const isTooLarge =
        error instanceof Error && "code" in error && error.code === "ERR_BUFFER_TOO_LARGE";
      throw isTooLarge
        ? new GrpcError(
            STATUS.RESOURCE_EXHAUSTED,
            `grpc: received message after decompression larger than max ${MESSAGE_BYTES_MAX}`,
          )
        : new GrpcError(STATUS.INTERNAL, "grpc: failed to decompress the received message");
    }
  }
}

function lengthOf(body: Uint8Array, at: number): number {
  const length = uint32(body, at + 1);
  if (length > MESSAGE_BYTES_MAX) {
    throw new GrpcError(
      STATUS.RESOURCE_EXHAUSTED,
      `grpc: received message larger than max (${length} vs. ${MESSAGE_BYTES_MAX})`,
    );
  }
  return length;
}

/** Completes the prefix of a message that isn't compressed. */
export function writeLength(message: Uint8Array): void {
  const length = message.length - PREFIX_BYTES;
  message[1] = length >>> 24;
  message[2] = length >>> 16;
  message[3] = length >>> 8;
  message[4] = length;
}
