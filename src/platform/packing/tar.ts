/** Lists a tar archive. Each entry is a header block, followed by its data in whole blocks. */
import type { SourceFile } from "../scratch-file";
import { checkEntryCount, chunksOf, type Member, readExactly, sliceOf } from "./members";

const BLOCK_BYTES = 512;
/** The start and end of each field of a header. */
const FIELDS = {
  name: [0, 100],
  size: [124, 136],
  checksum: [148, 156],
  type: [156, 157],
} as const;
const REGULAR_TYPES = ["", "0", "7"];
/** Entries that describe the next one: pax attributes, and GNU's long name. */
const [PAX, LONG_NAME] = ["x", "L"];
/** A sparse file is stored without its holes. It has this type, or pax attributes. */
const SPARSE = "S";
const SPARSE_ATTRIBUTE = /^\d+ GNU\.sparse\./m;
const ATTRIBUTES_BYTES_MAX = 64 * 1024;

export function listTar(file: SourceFile): readonly Member[] {
  const members: Member[] = [];
  let next: { name?: string | undefined; size?: string | undefined } = {};
  for (let at = 0, count = 1; at < file.size(); count++) {
    const header = readExactly(file, at, BLOCK_BYTES);
    if (header.every((byte) => byte === 0)) break;
    checkEntryCount(count);
    checkHeader(header);
    const type = readText(header.subarray(...FIELDS.type));
    if (type === SPARSE) refuseSparseFile();
    const size = next.size === undefined ? readSize(header) : Number(next.size);
    const data = sliceOf(file, at + BLOCK_BYTES, size);
    at += BLOCK_BYTES * (1 + Math.ceil(size / BLOCK_BYTES));
    if (REGULAR_TYPES.includes(type)) {
      const name = next.name ?? readText(header.subarray(...FIELDS.name));
      members.push({ name, chunks: () => chunksOf(data), inPlace: data });
    }
    next = {};
    if (type !== PAX && type !== LONG_NAME) continue;
    const text = readText(data.read(0, ATTRIBUTES_BYTES_MAX));
    if (type === PAX && SPARSE_ATTRIBUTE.test(text)) refuseSparseFile();
    next =
      type === PAX
        ? { name: /^\d+ path=(.*)$/m.exec(text)?.[1], size: /^\d+ size=(\d+)$/m.exec(text)?.[1] }
        : { name: text };
  }
  return members;
}

/** The file may be etcd's database. Skipping it could select an older snapshot beside it. */
function refuseSparseFile(): never {
  throw new Error("it contains a sparse file; unpack it first");
}

const readText = (bytes: Uint8Array): string =>
  Buffer.from(bytes).toString().split("\0", 1).join("");

/** Octal, or big-endian after a flag byte for a file of 8 GiB or more. */
function readSize(header: Buffer): number {
  const field = header.subarray(...FIELDS.size);
  if (field[0] !== 0x80) return Number.parseInt(readText(field) || "0", 8);
  return field.subarray(1).reduce((size, byte) => size * 256 + byte, 0);
}

/** The checksum is the sum of the header's bytes, with spaces in place of itself. */
function checkHeader(header: Buffer): void {
  const stated = Number.parseInt(readText(header.subarray(...FIELDS.checksum)), 8);
  const summed = Buffer.from(header).fill(" ", ...FIELDS.checksum);
  if (summed.reduce((sum, byte) => sum + byte, 0) !== stated) {
    throw new Error("a header has the wrong checksum");
  }
}
