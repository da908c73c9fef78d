/**
 * Lists a zip archive by its central directory, because a streaming writer leaves the sizes out of
 * the local headers. The offsets are those of PKWARE's APPNOTE, section 4.3, including zip64.
 */
import { createInflateRaw } from "node:zlib";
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

const END = { signature: "PK\x05\x06", bytes: 22, count: 10, start: 16 } as const;
const LOCATOR_64 = { signature: "PK\x06\x07", bytes: 20, end: 8 } as const;
const END_64 = { signature: "PK\x06\x06", bytes: 56, count: 32, start: 48 } as const;
const LOCAL = { signature: "PK\x03\x04", bytes: 30, nameLength: 26, extraLength: 28 } as const;
const ENTRY = {
  signature: "PK\x01\x02",
  bytes: 46,
  flags: 8,
  method: 10,
  checksum: 16,
  packedSize: 20,
  size: 24,
  nameLength: 28,
  extraLength: 30,
  commentLength: 32,
  start: 42,
} as const;
const COMMENT_BYTES_MAX = 0xffff;
/** Stands for a number that is in the extra field `EXTRA_64`. */
const OVERFLOW = 0xffff_ffff;
const EXTRA_64 = 1;
const IS_ENCRYPTED = 1;
const [STORED, DEFLATED] = [0, 8];

interface RecordLayout {
  readonly signature: string;
  readonly bytes: number;
}

export function listZip(file: SourceFile): readonly Member[] {
  const { count, start } = findDirectory(file);
  checkEntryCount(count);
  const members: Member[] = [];
  for (let at = start, left = count; left > 0; left--) {
    const entry = readRecord(file, at, ENTRY);
    const nameLength = entry.readUInt16LE(ENTRY.nameLength);
    const rest = readExactly(
      file,
      at + ENTRY.bytes,
      nameLength + entry.readUInt16LE(ENTRY.extraLength),
    );
    at += ENTRY.bytes + rest.length + entry.readUInt16LE(ENTRY.commentLength);
    const name = rest.toString("utf8", 0, nameLength);
    const chunks = () => readMember(file, entry, rest.subarray(nameLength));
    if (!name.endsWith("/")) members.push({ name, chunks });
  }
  return members;
}

function readRecord(file: SourceFile, at: number, { bytes, signature }: RecordLayout): Buffer {
  const record = readExactly(file, at, bytes);
  if (record.indexOf(signature) !== 0) throw new Error("its directory is damaged");
  return record;
}

const readU64 = (bytes: Buffer, at: number): number => Number(bytes.readBigUInt64LE(at));

function findDirectory(file: SourceFile): { count: number; start: number } {
  const length = Math.min(file.size(), LOCATOR_64.bytes + END.bytes + COMMENT_BYTES_MAX);
  const tail = readExactly(file, file.size() - length, length);
  const at = tail.lastIndexOf(END.signature, -END.bytes);
  if (at < 0) throw new Error("it is cut off");
  const locator = tail.subarray(Math.max(0, at - LOCATOR_64.bytes), at);
  if (locator.indexOf(LOCATOR_64.signature) !== 0) {
    return { count: tail.readUInt16LE(at + END.count), start: tail.readUInt32LE(at + END.start) };
  }
  const end = readRecord(file, readU64(locator, LOCATOR_64.end), END_64);
  return { count: readU64(end, END_64.count), start: readU64(end, END_64.start) };
}

/** The extra field has the numbers that overflow, in this order. */
function readExtent(entry: Buffer, extra: Buffer): readonly number[] {
  let at = 0;
  while (at + 4 <= extra.length && extra.readUInt16LE(at) !== EXTRA_64) {
    at += 4 + extra.readUInt16LE(at + 2);
  }
  let used = 0;
  return [ENTRY.size, ENTRY.packedSize, ENTRY.start].map((field) => {
    const value = entry.readUInt32LE(field);
    return value === OVERFLOW ? readU64(extra, at + 4 + 8 * used++) : value;
  });
}

async function* readMember(
  file: SourceFile,
  entry: Buffer,
  extra: Buffer,
): AsyncGenerator<Uint8Array> {
  const method = entry.readUInt16LE(ENTRY.method);
  if (entry.readUInt16LE(ENTRY.flags) & IS_ENCRYPTED) throw new Error("it is encrypted");
  if (method !== STORED && method !== DEFLATED) {
    throw new Error(`it uses the compression method ${method} instead of deflate`);
  }
  const [, packedSize = 0, start = 0] = readExtent(entry, extra);
  const local = readRecord(file, start, LOCAL);
  const skipped = local.readUInt16LE(LOCAL.nameLength) + local.readUInt16LE(LOCAL.extraLength);
  const data = sliceOf(file, start + LOCAL.bytes + skipped, packedSize);
  const chunks =
    method === STORED
      ? chunksOf(data)
      : decompress(data, createInflateRaw({ chunkSize: CHUNK_BYTES }));
  let checksum = 0;
  for await (const chunk of chunks) {
    checksum = crc32(chunk, checksum);
    yield chunk;
  }
  if (checksum !== entry.readUInt32LE(ENTRY.checksum)) throw new Error("its checksum is wrong");
}
