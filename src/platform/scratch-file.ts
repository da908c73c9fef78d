/** A temporary copy of a backup, for downloading or unpacking it. */
import { randomUUID } from "node:crypto";
import { rmSync, statfsSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { freemem } from "node:os";
import { join } from "node:path";
import { backupFile } from "./files";

export type SourceFile = ReturnType<typeof backupFile>;

/** It is readable until it is disposed of. */
export interface ScratchFile extends SourceFile, AsyncDisposable {}

export interface ScratchOptions {
  readonly folder: string;
  /** The name of the copy in messages. */
  readonly path: string;
  /** Called after each chunk with the size so far, and the free space at the start. May throw. */
  readonly onGrown: (bytes: number, freeBytes: number) => void;
}

export async function writeScratchFile(
  source: AsyncIterable<Uint8Array>,
  { folder, onGrown, path }: ScratchOptions,
): Promise<ScratchFile> {
  const copy = join(folder, `download-${randomUUID()}`);
  // A container may have no writable temporary folder. The copy then stays in memory.
  const file = await open(copy, "wx+", 0o600).catch(() => null);
  // Without a name, the copy disappears when it is closed or the process dies.
  if (file !== null) rmSync(copy);
  const close = async () => file?.close();
  const chunks: Uint8Array[] = [];
  try {
    const freeBytes = file === null ? freeMemoryBytes() : freeDiskBytes(folder);
    let bytes = 0;
    for await (const chunk of source) {
      if (file === null) chunks.push(chunk);
      else writeFileSync(file.fd, chunk);
      bytes += chunk.length;
      onGrown(bytes, freeBytes);
    }
  } catch (error) {
    await close();
    throw error;
  }
  const read = file ? backupFile(path, file.fd) : inMemory(path, Buffer.concat(chunks.splice(0)));
  return { ...read, [Symbol.asyncDispose]: close };
}

const freeMemoryBytes = (): number => Math.min(freemem(), process.constrainedMemory() || Infinity);

/** Some file systems report no size. */
function freeDiskBytes(folder: string): number {
  const { bavail, blocks, bsize } = statfsSync(folder);
  return blocks === 0 ? Infinity : bavail * bsize;
}

const inMemory = (path: string, bytes: Uint8Array): SourceFile => ({
  path,
  size: () => bytes.length,
  read: (position, length) => new Uint8Array(bytes.subarray(position, position + length)),
});
