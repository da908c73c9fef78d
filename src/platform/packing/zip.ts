/** Lists a zip archive. `yauzl` parses its records, but does not verify checksums. */
import { createInflateRaw } from "node:zlib";
import { type Entry, fromRandomAccessReaderPromise, RandomAccessReader, type ZipFile } from "yauzl";
import { crc32 } from "../../base/crc32";
import type { SourceFile } from "../scratch-file";
import {
  CHUNK_BYTES,
  checkEntryCount,
  chunksOf,
  decompress,
  type Member,
  readExactly,
  sliceOf,
} from "./members";

/** The last record of an archive. It ends with the length of the comment that follows it. */
const END = { signature: "PK\x05\x06", bytes: 22, commentBytesMax: 0xffff } as const;
const STORED = 0;
/** Decoding would refuse absolute names, which are harmless because they never become paths. */
const OPTIONS = { autoClose: false, decodeStrings: false, validateEntrySizes: false };

export async function listZip(file: SourceFile): Promise<readonly Member[]> {
  const archive = withoutTrailer(file);
  const opening = fromRandomAccessReaderPromise(new Reader(archive), archive.size(), OPTIONS);
  const zip = await opening.catch(refuse);
  checkEntryCount(zip.entryCount);
  const entries = await Array.fromAsync(zip.eachEntry()).catch(refuse);
  return entries
    .map((entry) => ({
      name: entry.fileNameRaw.toString(),
      chunks: () => readMember(file, zip, entry),
    }))
    .filter(({ name }) => !name.endsWith("/"));
}

class Reader extends RandomAccessReader {
  constructor(private readonly file: SourceFile) {
    super();
  }

  override read(
    ...[buffer, offset, length, at, done]: Parameters<RandomAccessReader["read"]>
  ): void {
    Promise.try(() => readExactly(this.file, at, length).copy(buffer, offset)).then(
      () => done(null),
      done,
    );
  }
}

/**
 * Hides what follows the last record, and sets the comment's length to 0. `yauzl` refuses a comment
 * that is cut off, and the padding that bsdtar adds when it writes to a pipe.
 */
function withoutTrailer(file: SourceFile): SourceFile {
  const start = Math.max(0, file.size() - END.bytes - END.commentBytesMax);
  const tail = readExactly(file, start, file.size() - start);
  const at = tail.lastIndexOf(END.signature, -END.bytes);
  if (at < 0) throw new Error("it is cut off");
  const size = start + at + END.bytes;
  const kept = sliceOf(file, 0, size - 2);
  return {
    path: file.path,
    size: () => size,
    // `concat` pads its result with zeros.
    read: (from, length) => Buffer.concat([kept.read(from, length)], Math.min(length, size - from)),
  };
}

/** Rewords the library's errors about records. Others, such as disk errors, pass unchanged. */
function refuse(cause: Error): never {
  if (/encryption/.test(cause.message)) throw new Error("it is encrypted", { cause });
  if (/file bounds/.test(cause.message)) throw new Error("it is cut off", { cause });
  if (!/signature|extra field/.test(cause.message)) throw cause;
  throw new Error("its directory is damaged", { cause });
}

async function* readMember(
  file: SourceFile,
  zip: ZipFile,
  entry: Entry,
): AsyncGenerator<Uint8Array> {
  if (entry.isEncrypted()) throw new Error("it is encrypted");
  if (!entry.canDecodeFileData()) {
    throw new Error(`it uses the compression method ${entry.compressionMethod} instead of deflate`);
  }
  const local = await zip.readLocalFileHeaderPromise(entry, { minimal: true }).catch(refuse);
  const data = sliceOf(file, local.fileDataStart, entry.compressedSize);
  const chunks =
    entry.compressionMethod === STORED
      ? chunksOf(data)
      : decompress(data, createInflateRaw({ chunkSize: CHUNK_BYTES }));
  let checksum = 0;
  for await (const chunk of chunks) {
    checksum = crc32(chunk, checksum);
    yield chunk;
  }
  if (checksum !== entry.crc32) throw new Error("its checksum is wrong");
}
