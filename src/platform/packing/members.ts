/** What the readers of archives share. They trust no number in the file. */
import { pipeline, Readable, type Transform } from "node:stream";
import type { SourceFile } from "../scratch-file";

/** A regular file in an archive. */
export interface Member {
  readonly name: string;
  /** Throws if the member is damaged. */
  chunks(): AsyncIterable<Uint8Array>;
  /** Set if the member can be read in place, without a copy. */
  readonly inPlace?: SourceFile;
}

export const CHUNK_BYTES = 256 * 1024;
/** Bounds the time spent on an archive that is not a backup. */
export const ARCHIVE_ENTRIES_MAX = 10_000;

export function checkEntryCount(count: number): void {
  if (count > ARCHIVE_ENTRIES_MAX) throw new Error(`it has over ${ARCHIVE_ENTRIES_MAX} entries`);
}

export function sliceOf(file: SourceFile, start: number, size: number): SourceFile {
  if (!(start >= 0 && size >= 0 && start + size <= file.size())) throw new Error("it is cut off");
  return {
    path: file.path,
    size: () => size,
    read: (at, length) => file.read(start + at, Math.max(0, Math.min(length, size - at))),
  };
}

export function readExactly(file: SourceFile, start: number, size: number): Buffer {
  const { buffer, byteOffset, length } = sliceOf(file, start, size).read(0, size);
  return Buffer.from(buffer, byteOffset, length);
}

export async function* chunksOf(file: SourceFile): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < file.size(); at += CHUNK_BYTES) yield file.read(at, CHUNK_BYTES);
}

/** The decoder pauses until its output is read. Errors of both streams end the iteration. */
export function decompress(file: SourceFile, decoder: Transform): AsyncIterable<Uint8Array> {
  // `pipeline` stops listening once the input is written. The decoder can fail after that, and
  // before the iteration starts.
  decoder.on("error", () => {});
  return pipeline(Readable.from(chunksOf(file), { objectMode: false }), decoder, () => {});
}
