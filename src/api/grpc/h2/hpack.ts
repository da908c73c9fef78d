/** HPACK, the header compression of HTTP/2. Source: RFC 7541. */
import { decodeHuffman } from "./huffman";

export interface HeaderField {
  readonly name: string;
  /** A Latin-1 string, with one character per byte. */
  readonly value: string;
}

/** A header block is invalid. This is fatal for the connection, because blocks share a table. */
export class CompressionError extends Error {
  override readonly name = "CompressionError";
}

/** The overhead that is added to the size of each field (section 4.1). */
const FIELD_OVERHEAD = 32;
const fieldSize = ({ name, value }: HeaderField) => name.length + value.length + FIELD_OVERHEAD;

/** The default size of the dynamic table. */
const TABLE_BYTES = 4096;

/** Source: RFC 7541, appendix A. */
const STATIC_TABLE: readonly HeaderField[] = `
:authority
:method GET
:method POST
:path /
:path /index.html
:scheme http
:scheme https
:status 200
:status 204
:status 206
:status 304
:status 400
:status 404
:status 500
accept-charset
accept-encoding gzip, deflate
accept-language
accept-ranges
accept
access-control-allow-origin
age
allow
authorization
cache-control
content-disposition
content-encoding
content-language
content-length
content-location
content-range
content-type
cookie
date
etag
expect
expires
from
host
if-match
if-modified-since
if-none-match
if-range
if-unmodified-since
last-modified
link
location
max-forwards
proxy-authenticate
proxy-authorization
range
referer
refresh
retry-after
server
set-cookie
strict-transport-security
transfer-encoding
user-agent
vary
via
www-authenticate`
  .trim()
  .split("\n")
  .map((line) => {
    const [name = "", ...value] = line.split(" ");
    return { name, value: value.join(" ") };
  });

function areEqual(one: Uint8Array, other: Uint8Array): boolean {
  if (one.length !== other.length) return false;
  for (let at = 0; at < one.length; at++) if (one[at] !== other[at]) return false;
  return true;
}

interface DecodedBlock {
  readonly block: Uint8Array;
  readonly fields: readonly HeaderField[] | null;
}

/** Decodes the header blocks of one connection in order, because they share a dynamic table. */
export class HeaderDecoder {
  /** Caches the last block while the table is unchanged, since equal bytes decode equally. */
  private last: DecodedBlock | null = null;
  /** The dynamic table, with the newest entry last. */
  private readonly dynamic: HeaderField[] = [];
  private dynamicBytes = 0;
  private bytesMax = TABLE_BYTES;
  private block: Uint8Array = new Uint8Array(0);
  private at = 0;

  /**
   * Decodes a block. Returns null if its fields exceed `listBytesMax`, but still updates the table.
   * Consecutive identical blocks return the same array. Throws `CompressionError`.
   */
  decode(block: Uint8Array, listBytesMax: number): readonly HeaderField[] | null {
    if (this.last !== null && areEqual(this.last.block, block)) return this.last.fields;
    this.last = { block, fields: null };
    const fields = this.read(block, listBytesMax);
    if (this.last !== null) this.last = { block, fields };
    return fields;
  }

  private read(block: Uint8Array, listBytesMax: number): readonly HeaderField[] | null {
    this.block = block;
    this.at = 0;
    const fields: HeaderField[] = [];
    let bytes = 0;
    while (this.at < block.length) {
      const field = this.next(fields.length === 0);
      if (field === null) continue;
      bytes += fieldSize(field);
      if (bytes <= listBytesMax) fields.push(field);
    }
    return bytes <= listBytesMax ? fields : null;
  }

  /** Reads one field. Returns null for a table size update, which must start the block. */
  private next(isAtStart: boolean): HeaderField | null {
    const first = this.block[this.at] ?? 0;
    if (first >= 0x80) return this.indexed(this.integer(0x7f));
    if (first >= 0x40) return this.addToTable(this.literal(0x3f));
    if (first < 0x20) return this.literal(0x0f);
    const bytesMax = this.integer(0x1f);
    if (!isAtStart || bytesMax > TABLE_BYTES) {
      throw new CompressionError("invalid dynamic table size update");
    }
    this.bytesMax = bytesMax;
    this.evict();
    return null;
  }

  private indexed(index: number): HeaderField {
    const field =
      index <= STATIC_TABLE.length
        ? STATIC_TABLE[index - 1]
        : this.dynamic[this.dynamic.length - (index - STATIC_TABLE.length)];
    if (field === undefined) throw new CompressionError(`there is no field ${index}`);
    return field;
  }

  private literal(mask: number): HeaderField {
    const index = this.integer(mask);
    const name = index === 0 ? this.text() : this.indexed(index).name;
    return { name, value: this.text() };
  }

  private addToTable(field: HeaderField): HeaderField {
    this.dynamic.push(field);
    this.dynamicBytes += fieldSize(field);
    this.evict();
    return field;
  }

  /** A field that is larger than the table empties it. */
  private evict(): void {
    this.last = null;
    while (this.dynamicBytes > this.bytesMax) {
      const oldest = this.dynamic.shift();
      if (oldest === undefined) break;
      this.dynamicBytes -= fieldSize(oldest);
    }
  }

  /** Reads an integer whose prefix is the bits of the first byte that `mask` selects. */
  private integer(mask: number): number {
    let value = this.byte() & mask;
    if (value < mask) return value;
    for (let scale = 1; scale <= 2 ** 21; scale *= 128) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    throw new CompressionError("a number is too large");
  }

  private byte(): number {
    const byte = this.block[this.at++];
    if (byte === undefined) throw new CompressionError("the fields are cut off");
    return byte;
  }

  private text(): string {
    const isCompressed = (this.block[this.at] ?? 0) >= 0x80;
    const length = this.integer(0x7f);
    const bytes = this.block.subarray(this.at, this.at + length);
    if (bytes.length < length) throw new CompressionError("the fields are cut off");
    this.at += length;
    if (!isCompressed)
      return Buffer.from(bytes.buffer, bytes.byteOffset, length).toString("latin1");
    const text = decodeHuffman(bytes);
    if (text === null) throw new CompressionError("invalid Huffman code");
    return text;
  }
}

/**
 * Encodes fields with the static table only. The result does not depend on earlier blocks, so
 * constant headers can be encoded once.
 */
export function encodeHeaders(fields: readonly HeaderField[]): Uint8Array {
  return Uint8Array.from(fields.flatMap(encodeField));
}

function encodeField({ name, value }: HeaderField): readonly number[] {
  const same = STATIC_TABLE.findIndex((field) => field.name === name && field.value === value);
  if (same >= 0) return integerBytes(same + 1, 0x7f, 0x80);
  const index = STATIC_TABLE.findIndex((field) => field.name === name) + 1;
  return [
    ...integerBytes(index, 0x0f),
    ...(index === 0 ? textBytes(name) : []),
    ...textBytes(value),
  ];
}

/** Encodes an integer. `flags` are the bits of the first byte outside `mask`. */
function integerBytes(value: number, mask: number, flags = 0): readonly number[] {
  if (value < mask) return [flags | value];
  const bytes = [flags | mask];
  let rest = value - mask;
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80);
  return [...bytes, rest];
}

const textBytes = (text: string): readonly number[] => [
  ...integerBytes(text.length, 0x7f),
  ...Buffer.from(text, "latin1"),
];

/** Sets the dynamic table size to 0. It precedes the first block on a connection. */
export const NO_TABLE = Uint8Array.of(0x20);
