/** Header fields as HTTP/2 compresses them. Source: RFC 7541. */
import { decodeHuffman } from "./huffman";

export interface HeaderField {
  readonly name: string;
  /** A character a byte. */
  readonly value: string;
}

/** The compressed fields can't be read, so nothing behind them on this connection can either. */
export class CompressionError extends Error {
  override readonly name = "CompressionError";
}

/** Bytes that a field counts besides its name and value. */
const FIELD_OVERHEAD = 32;
const sizeOf = ({ name, value }: HeaderField) => name.length + value.length + FIELD_OVERHEAD;

/** What each side may assume until the other one says otherwise. */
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

interface ReadBlock {
  readonly block: Uint8Array;
  readonly fields: readonly HeaderField[] | null;
}

/** Reads header blocks of one connection, in order: each may refer to fields of earlier ones. */
export class HeaderDecoder {
  /** The last block, if the table is still as it was then: the same bytes mean the same fields. */
  private last: ReadBlock | null = null;
  /** Newest last. */
  private readonly dynamic: HeaderField[] = [];
  private dynamicBytes = 0;
  private bytesMax = TABLE_BYTES;
  private block: Uint8Array = new Uint8Array(0);
  private at = 0;

  /**
   * The fields of a block; null if they have more than `listBytesMax`. The table is kept up to date
   * even then. Equal calls follow each other often, and get the same list.
   * **Errors**: `CompressionError`.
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
      bytes += sizeOf(field);
      if (bytes <= listBytesMax) fields.push(field);
    }
    return bytes <= listBytesMax ? fields : null;
  }

  /** null after a change of the table's size, which may only stand at the start of a block. */
  private next(isAtStart: boolean): HeaderField | null {
    const first = this.block[this.at] ?? 0;
    if (first >= 0x80) return this.indexed(this.integer(0x7f));
    if (first >= 0x40) return this.remember(this.literal(0x3f));
    if (first < 0x20) return this.literal(0x0f);
    const bytesMax = this.integer(0x1f);
    if (!isAtStart || bytesMax > TABLE_BYTES) {
      throw new CompressionError("an unexpected change of the table's size");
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

  private remember(field: HeaderField): HeaderField {
    this.dynamic.push(field);
    this.dynamicBytes += sizeOf(field);
    this.evict();
    return field;
  }

  /** A field that is larger than the table empties it. */
  private evict(): void {
    this.last = null;
    while (this.dynamicBytes > this.bytesMax) {
      const oldest = this.dynamic.shift();
      if (oldest === undefined) break;
      this.dynamicBytes -= sizeOf(oldest);
    }
  }

  /** An integer that begins in the low bits of a byte, which `mask` covers. */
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
    if (text === null) throw new CompressionError("a text is not in the Huffman code");
    return text;
  }
}

/**
 * Fields that refer to the static table alone, so that nothing depends on what was sent before: the
 * block of an answer that is always the same is encoded once.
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

/** `flags` are the high bits of the first byte, which `mask` leaves free. */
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

/** Stands before a connection's first block: its sender keeps no table of its own. */
export const NO_TABLE = Uint8Array.of(0x20);
