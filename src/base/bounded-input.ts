/**
 * Reads an input whole, up to a limit, so that a wrong file cannot exhaust the memory. Bytes are
 * counted as they arrive, because pipes and devices have no size.
 */
import { closeSync, openSync, readSync } from "node:fs";
import { PEM_BYTES_MAX } from "./certificates";
import { formatBytes } from "./wording";

/** For `.env`, PEM and password files, of which PEM files are the largest. */
export const SETTINGS_BYTES_MAX = PEM_BYTES_MAX;

export interface InputLimit {
  readonly bytesMax: number;
  /** Completes "the limit for". */
  readonly subject: string;
}

export const settingsLimit = (subject: string): InputLimit => ({
  bytesMax: SETTINGS_BYTES_MAX,
  subject,
});

export class InputTooLargeError extends RangeError {
  override readonly name = "InputTooLargeError";
  constructor(input: string, { bytesMax, subject }: InputLimit) {
    super(`${input} is larger than ${formatBytes(bytesMax)}, the limit for ${subject}`);
  }
}

/**
 * Calls `read` until it returns 0. Returns null if there are more than `bytesMax` bytes. Threads
 * run the source text of this function, so it must use nothing from this module or its imports.
 */
export function readAtMost(read: (into: Uint8Array) => number, bytesMax: number): Buffer | null {
  const buffer = Buffer.allocUnsafe(64 * 1024);
  const chunks: Uint8Array[] = [];
  for (let bytes = 0; bytes <= bytesMax;) {
    const count = read(buffer);
    if (count === 0) return Buffer.concat(chunks);
    chunks.push(Buffer.from(buffer.subarray(0, count)));
    bytes += count;
  }
  return null;
}

/** Blocks until the file or pipe ends. Throws `InputTooLargeError`, or the system's error. */
export function readBoundedFile(path: string, limit: InputLimit): Buffer {
  const descriptor = openSync(path, "r");
  try {
    const bytes = readAtMost((into) => readSync(descriptor, into), limit.bytesMax);
    if (bytes === null) throw new InputTooLargeError(path, limit);
    return bytes;
  } finally {
    closeSync(descriptor);
  }
}

/** Throws `InputTooLargeError`, or the error of the stream. */
export async function readBoundedStream(
  name: string,
  stream: AsyncIterable<Uint8Array>,
  limit: InputLimit,
): Promise<Buffer<ArrayBuffer>> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    bytes += chunk.length;
    if (bytes > limit.bytesMax) throw new InputTooLargeError(name, limit);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
