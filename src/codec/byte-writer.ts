/**
 * Writes fields one behind the other: everything on disk and on the wire is encoded here.
 *
 * There are three kinds of fields, and `ByteReader` reads them all. Those of msgpack, which any
 * decoder reads, make up commands, log entries and messages. Numbers of a fixed width stand in
 * headers. Varints keep items and remembered answers short, because there are millions of them.
 *
 * Source of msgpack: https://github.com/msgpack/msgpack/blob/master/spec.md
 */
import { assert } from "../base/assert";
import { bunBuffer } from "../base/bun";
import { crc32 } from "../base/crc32";
import type { Key } from "../model/types";

/** The bytes from `start` up to, excluding, `end`. */
export interface Extent {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/**
 * A value that `ByteWriter.value` writes as msgpack. Numbers are whole, from 0 to 2^53 - 1, or of
 * type `bigint` up to 2^64 - 1.
 */
export type Field = number | bigint | string | boolean | null | Uint8Array | readonly Field[];

/** msgpack's marks. `bytes`, `integer` and `text` are followed by those for 16 and 32 bits. */
export const MARK = {
  shortList: 0x90,
  shortText: 0xa0,
  nil: 0xc0,
  false: 0xc2,
  true: 0xc3,
  bytes: 0xc4,
  float: 0xcb,
  integer: 0xcc,
  integer64: 0xcf,
  signed64: 0xd3,
  text: 0xd9,
  list16: 0xdc,
  list32: 0xdd,
} as const;
export const SHORT_LIST_MAX = 0x0f;
export const SHORT_TEXT_MAX = 0x1f;
export const SHORT_INTEGER_MAX = 0x7f;

/** Length and checksum before each record's payload. Units: bytes. */
export const RECORD_HEADER_BYTES = 8;
/** No payload is longer; a longer claim is damage. Units: bytes. */
export const RECORD_PAYLOAD_BYTES_MAX = 16 * 1024 * 1024;

export const UTF8_BYTES_PER_UNIT_MAX = 3;
/** What a writer's memory starts with, and is given back down to. Units: bytes. */
const CAPACITY_MIN = 4 * 1024;
const CAPACITY_KEPT = 1024 * 1024;

const encoder = new TextEncoder();

/** Collects bytes in memory that grows and is used again. */
export class ByteWriter {
  #bytes: Uint8Array;
  #view: DataView;
  #length = 0;

  constructor(capacity = CAPACITY_MIN) {
    this.#bytes = new Uint8Array(capacity);
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** How many bytes were written since the last `take`. */
  get length(): number {
    return this.#length;
  }
  /** The memory that is written to, until it has to grow. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }
  get view(): DataView {
    return this.#view;
  }

  /** What was written since the last call, in an array of its own. */
  take(): Uint8Array {
    const taken = this.#bytes.slice(0, this.#length);
    this.#length = 0;
    if (this.#bytes.length > CAPACITY_KEPT) this.#resize(CAPACITY_MIN);
    return taken;
  }
  /** The same where it stands, for use until the next field is written. */
  lend(): Extent {
    const lent = { bytes: this.#bytes, start: 0, end: this.#length };
    this.discard(this.#length);
    return lent;
  }
  /** Forgets the first `count` bytes; those behind them move to the front. */
  discard(count: number): void {
    if (count < this.#length) this.#bytes.copyWithin(0, count, this.#length);
    this.#length -= count;
    if (this.#length === 0 && this.#bytes.length > CAPACITY_KEPT) this.#resize(CAPACITY_MIN);
  }

  u8(value: number): this {
    const at = this.#extend(1);
    this.#bytes[at] = value;
    return this;
  }
  u32(value: number): this {
    const at = this.#extend(4);
    this.#view.setUint32(at, value);
    return this;
  }
  f64(value: number): this {
    const at = this.#extend(8);
    this.#view.setFloat64(at, value);
    return this;
  }
  copy(source: Extent): this {
    const at = this.#extend(source.end - source.start);
    copyBytes(source, this.#bytes, at);
    return this;
  }
  append(bytes: Uint8Array): this {
    return this.copy({ bytes, start: 0, end: bytes.length });
  }
  /** A key's bytes, without their number. */
  key(key: Key): this {
    const start = this.#extend(key.length);
    for (let at = 0; at < key.length; at++) this.#bytes[start + at] = key.charCodeAt(at);
    return this;
  }

  /** A whole number from 0 to 2^53 - 1 in groups of seven bits, the lowest first. */
  varint(value: number): this {
    let rest = value;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.u8((rest % 0x80) | 0x80);
    return this.u8(rest);
  }
  /** The same for up to 64 bits. */
  longVarint(value: number | bigint): this {
    if (typeof value === "number") return this.varint(value);
    let rest = value;
    for (; rest >= 0x80n; rest >>= 7n) this.u8(Number(rest & 0x7fn) | 0x80);
    return this.u8(Number(rest));
  }

  /** msgpack: the head of a list of `length` values, which follow. */
  list(length: number): this {
    if (length <= SHORT_LIST_MAX) return this.u8(MARK.shortList | length);
    if (length >= 2 ** 16) return this.u8(MARK.list32).u32(length);
    return this.u8(MARK.list16)
      .u8(length >>> 8)
      .u8(length & 0xff);
  }
  nil(): this {
    return this.u8(MARK.nil);
  }
  boolean(value: boolean): this {
    return this.u8(value ? MARK.true : MARK.false);
  }
  integer(value: number): this {
    if (value <= SHORT_INTEGER_MAX) return this.u8(value);
    if (value < 2 ** 32) return this.#sized(MARK.integer, value);
    // Readers refuse any other number, so a log entry with one would end every node at each start.
    assert(Number.isSafeInteger(value), "a whole number is written as it will be read");
    return this.float(value);
  }
  integer64(value: bigint): this {
    const at = this.u8(MARK.integer64).#extend(8);
    this.#view.setBigUint64(at, value);
    return this;
  }
  /** Any number, always in nine bytes. */
  float(value: number): this {
    return this.u8(MARK.float).f64(value);
  }
  /** Well-formed text. */
  text(text: string): this {
    const bytes = encoder.encode(text);
    this.#textHead(bytes.length);
    return this.append(bytes);
  }
  /** A key whose bytes are text. */
  textOfKey(key: Key): this {
    this.#textHead(key.length);
    return this.key(key);
  }
  bytesField(bytes: Uint8Array): this {
    return this.#sized(MARK.bytes, bytes.length).append(bytes);
  }
  /** Any of these, and lists of them. */
  value(value: Field): this {
    if (value === null) return this.nil();
    if (typeof value === "number") return this.integer(value);
    if (typeof value === "bigint") return this.integer64(value);
    if (typeof value === "string") return this.text(value);
    if (typeof value === "boolean") return this.boolean(value);
    if (value instanceof Uint8Array) return this.bytesField(value);
    this.list(value.length);
    for (const item of value) this.value(item);
    return this;
  }

  /**
   * Begins a record, `u32 length | u32 CRC-32 | payload`, and returns where it stands. A payload is
   * never empty, so eight zero bytes are no record: a scan of a zero-filled file ends by itself.
   */
  beginRecord(): number {
    return this.#extend(RECORD_HEADER_BYTES);
  }
  /** Fills in the header of the record that begins at `start` and ends here. */
  endRecord(start: number): this {
    const payload = start + RECORD_HEADER_BYTES;
    const length = this.#length - payload;
    assert(length > 0, "a record's payload is not empty");
    assert(length <= RECORD_PAYLOAD_BYTES_MAX, "a record's payload keeps to its limit");
    this.#view.setUint32(start, length);
    this.#view.setInt32(start + 4, crc32(this.#bytes.subarray(payload, this.#length)) | 0);
    return this;
  }

  #textHead(length: number): void {
    if (length <= SHORT_TEXT_MAX) this.u8(MARK.shortText | length);
    else this.#sized(MARK.text, length);
  }

  /** The narrowest of the three marks that begin with `mark8`, and the size. */
  #sized(mark8: number, size: number): this {
    if (size < 2 ** 8) return this.u8(mark8).u8(size);
    if (size < 2 ** 16)
      return this.u8(mark8 + 1)
        .u8(size >>> 8)
        .u8(size & 0xff);
    return this.u8(mark8 + 2).u32(size);
  }

  /** Adds room for `count` bytes, and returns where they begin. */
  #extend(count: number): number {
    const start = this.#length;
    this.#length += count;
    if (this.#length > this.#bytes.length) this.#resize(this.#length * 2);
    return start;
  }
  #resize(capacity: number): void {
    const before = this.#bytes.subarray(0, this.#length);
    this.#bytes = new Uint8Array(capacity);
    this.#bytes.set(before);
    this.#view = new DataView(this.#bytes.buffer);
  }
}

/** Used again for each record, because nothing else runs meanwhile. */
const writer = new ByteWriter();

/** A record with this payload. */
export function recordOf(payload: Uint8Array): Uint8Array {
  const start = writer.beginRecord();
  return writer.append(payload).endRecord(start).take();
}

/** A record of numbers, each as a float64: exact up to 2^53. */
export function recordOfNumbers(numbers: readonly number[]): Uint8Array {
  const start = writer.beginRecord();
  for (const number of numbers) writer.f64(number);
  return writer.endRecord(start).take();
}

type CopyBytes = (source: Extent, target: Uint8Array, at: number) => void;
/** As browsers do it. Bun's `Buffer` needs no view of the bytes and takes half the time. */
export const copyBytesByView: CopyBytes = ({ bytes, end, start }, target, at) =>
  target.set(bytes.subarray(start, end), at);
const nativeCopy = bunBuffer?.prototype.copy;

/** Copies an extent to a place where there is room. */
export const copyBytes: CopyBytes = nativeCopy
  ? ({ bytes, end, start }, target, at) => nativeCopy.call(bytes, target, at, start, end)
  : copyBytesByView;
