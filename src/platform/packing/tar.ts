/** Lists a tar archive. Each entry has header blocks, followed by its data in whole blocks. */
import { extract, type Header } from "tar-stream";
import type { SourceFile } from "../scratch-file";
import { checkEntryCount, chunksOf, type Member, readExactly, sliceOf } from "./members";

const BLOCK_BYTES = 512;
const TYPE_OFFSET = 156;
/** Volume labels and the headers of some writers lack the ustar magic, but have a checksum. */
const OPTIONS = { allowUnknownFormat: true, highWaterMark: 1 };

type Entry = Header & { readonly start: number };

export async function listTar(file: SourceFile): Promise<readonly Member[]> {
  const members: Member[] = [];
  for (let at = 0, count = 1; at < file.size(); count++) {
    if (readExactly(file, at, BLOCK_BYTES).every((byte) => byte === 0)) break;
    checkEntryCount(count);
    const entry = await readHeader(file, at);
    if (entry === null) break;
    const { name, pax, size, start, type } = entry;
    // The library has no name for GNU's type of sparse files.
    const isSparse =
      readExactly(file, start - BLOCK_BYTES + TYPE_OFFSET, 1).toString() === "S" ||
      Object.keys(pax ?? {}).some((key) => key.startsWith("GNU.sparse."));
    // The file may be etcd's database. Skipping it could select an older snapshot beside it.
    if (isSparse) throw new Error("it contains a sparse file; unpack it first");
    const data = sliceOf(file, start, size);
    if (type === "file" || type === "contiguous-file") {
      members.push({ name, chunks: () => chunksOf(data), inPlace: data });
    }
    at = start + BLOCK_BYTES * Math.ceil(size / BLOCK_BYTES);
  }
  return members;
}

/**
 * The parser cannot seek. With a new one for each entry, listing skips the files' data.
 * Returns null if no entry follows, as after a final global pax header.
 */
async function readHeader(file: SourceFile, at: number): Promise<Entry | null> {
  const parser = extract(OPTIONS);
  const parsed = new Promise<Entry | null>((resolve, reject) => {
    parser.on("entry", (header, { offset }) =>
      resolve({ ...header, start: at + offset + BLOCK_BYTES }),
    );
    parser.on("finish", () => resolve(null));
    parser.on("error", reject);
  }).catch(refuse);
  for (let blocks = 0; at + blocks * BLOCK_BYTES < file.size(); blocks++) {
    // Bounds the pax attributes and long names that precede the entry.
    checkEntryCount(blocks);
    const drained = new Promise<void>((resolve) => parser.once("drain", resolve));
    parser.write(readExactly(file, at + blocks * BLOCK_BYTES, BLOCK_BYTES));
    const header = await Promise.race([parsed, drained]);
    if (header) return header;
  }
  parser.end(null);
  return parsed;
}

/** Rewords the library's errors about damage. */
function refuse(cause: Error): never {
  if (/end of data/.test(cause.message)) throw new Error("it is cut off", { cause });
  if (!/corrupted/.test(cause.message)) throw cause;
  throw new Error("a header has the wrong checksum", { cause });
}
