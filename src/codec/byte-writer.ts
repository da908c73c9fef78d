/**
 * The encoder for all data on disk and on the wire. `ByteReader` is its counterpart.
 *
 * It writes three kinds of fields. Commands, log entries and messages use standard msgpack. Headers
 * use fixed-width numbers. Items and cached results use varints to save space, because there can be
 * millions of them.
 *
 * msgpack specification: https://github.com/msgpack/msgpack/blob/master/spec.md
 */
import { assert } from "../base/assert";
import { bunBuffer } from "../base/bun";
import { crc32 } from "../base/crc32";
import type { Key } from "../model/types";

/** A range of bytes from `start` (inclusive) to `end` (exclusive). */
export interface ByteSlice {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/**
 * A value that `ByteWriter.value` encodes as msgpack. A number must be an integer from 0 to 2^53 -
 * 1, or a `bigint` up to 2^64 - 1. A key is encoded as its bytes.
 */
export type Field =
  number | bigint | string | boolean | null | Uint8Array | { readonly key: Key } | readonly Field[];

/** msgpack type markers. For `bytes`, `integer` and `text`, add 1 for 16 bits and 2 for 32 bits. */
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

/** Size of the length and checksum that precede each record's payload. */
export const RECORD_HEADER_BYTES = 8;
/** Maximum payload size. A header with a larger length is corrupt. */
export const RECORD_PAYLOAD_BYTES_MAX = 24 * 1024 * 1024;

export const UTF8_BYTES_PER_UNIT_MAX = 3;
/** Initial buffer size in bytes. A buffer above `CAPACITY_KEPT` shrinks to it when emptied. */
const CAPACITY_MIN = 4 * 1024;
const CAPACITY_KEPT = 1024 * 1024;
/** From this length on, the runtime's encoder is cheaper than a loop, although it needs a view. */
const LONG_TEXT_UNITS = 64;

const encoder = new TextEncoder();
const ASCII = /^\p{ASCII}*$/u;

/** Appends bytes to a growable, reusable buffer. */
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
  /** The underlying buffer. It is replaced when it grows. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }
  get view(): DataView {
    return this.#view;
  }

  /** Returns a copy of the written bytes and resets the writer. */
  take(): Uint8Array {
    const taken = this.#bytes.slice(0, this.#length);
    this.#length = 0;
    if (this.#bytes.length > CAPACITY_KEPT) this.#resize(CAPACITY_MIN);
    return taken;
  }
  /** Like `take`, but without copying. The result is valid until the next write. */
  takeView(): ByteSlice {
    const extent = { bytes: this.#bytes, start: 0, end: this.#length };
    this.discard(this.#length);
    return extent;
  }
  /** Like `takeView`, but returns an array. */
  takeSubarray(): Uint8Array {
    const { bytes, end } = this.takeView();
    return bytes.subarray(0, end);
  }
  /** Drops what an encoder left behind when it threw. A shared writer begins each use with this. */
  clear(): this {
    this.#length = 0;
    return this;
  }
  /** Drops the first `count` bytes and moves the rest to the front. */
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
  copy(source: ByteSlice): this {
    const at = this.#extend(source.end - source.start);
    copyBytes(source, this.#bytes, at);
    return this;
  }
  append(bytes: Uint8Array): this {
    return this.copy({ bytes, start: 0, end: bytes.length });
  }
  /** Writes a key's bytes without a length prefix. */
  key(key: Key): this {
    const start = this.#extend(key.length);
    const bytes = this.#bytes;
    for (let at = 0; at < key.length; at++) bytes[start + at] = key.charCodeAt(at);
    return this;
  }

  /** Writes an integer from 0 to 2^53 - 1 in groups of seven bits, least significant first. */
  varint(value: number): this {
    let rest = value;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.u8((rest % 0x80) | 0x80);
    return this.u8(rest);
  }
  /** Writes a varint of up to 64 bits. */
  longVarint(value: number | bigint): this {
    if (typeof value === "number") return this.varint(value);
    let rest = value;
    for (; rest >= 0x80n; rest >>= 7n) this.u8(Number(rest & 0x7fn) | 0x80);
    return this.u8(Number(rest));
  }

  /** Writes a msgpack array header. The caller then writes `length` values. */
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
    // Readers reject unsafe integers, so a log entry with one would crash every node on every
    // start.
    assert(Number.isSafeInteger(value), "a written integer is a safe integer");
    return this.float(value);
  }
  integer64(value: bigint): this {
    const at = this.u8(MARK.integer64).#extend(8);
    this.#view.setBigUint64(at, value);
    return this;
  }
  /** Writes a number as a float64, which always takes nine bytes. */
  float(value: number): this {
    return this.u8(MARK.float).f64(value);
  }
  /** Writes a string, which must be well-formed Unicode. */
  text(text: string): this {
    if (bunBuffer && text.length >= LONG_TEXT_UNITS) {
      const length = bunBuffer.byteLength(text);
      const at = this.#sized(MARK.text, length).#extend(length);
      const { written } = encoder.encodeInto(text, this.#bytes.subarray(at, at + length));
      assert(written === length, "a text fills its field");
      return this;
    }
    if (ASCII.test(text)) return this.textOfKey(text as Key);
    const bytes = encoder.encode(text);
    this.#textHead(bytes.length);
    return this.append(bytes);
  }
  /** Writes a key as a string. Its bytes must be valid UTF-8. */
  textOfKey(key: Key): this {
    this.#textHead(key.length);
    return this.key(key);
  }
  bytesField(bytes: Uint8Array): this {
    return this.#sized(MARK.bytes, bytes.length).append(bytes);
  }
  /** Writes any `Field`, including nested arrays. */
  value(value: Field): this {
    if (value === null) return this.nil();
    if (typeof value === "number") return this.integer(value);
    if (typeof value === "bigint") return this.integer64(value);
    if (typeof value === "string") return this.text(value);
    if (typeof value === "boolean") return this.boolean(value);
    if (value instanceof Uint8Array) return this.bytesField(value);
    if ("key" in value) return this.#sized(MARK.bytes, value.key.length).key(value.key);
    this.list(value.length);
    for (const item of value) this.value(item);
    return this;
  }

  /**
   * Begins a record, `u32 length | u32 CRC-32 | payload`, and returns its offset. A payload is
   * never empty, so a scan of a zero-filled file stops at the first header of eight zero bytes.
   */
  beginRecord(): number {
    return this.#extend(RECORD_HEADER_BYTES);
  }
  /** Fills in the header of the record that begins at `start` and ends here. */
  endRecord(start: number): this {
    const payload = start + RECORD_HEADER_BYTES;
    const length = this.#length - payload;
    assert(length > 0, "a record's payload is not empty");
    assert(length <= RECORD_PAYLOAD_BYTES_MAX, "a record's payload is within the size limit");
    this.#view.setUint32(start, length);
    this.#view.setInt32(start + 4, crc32(this.#bytes.subarray(payload, this.#length)) | 0);
    return this;
  }

  #textHead(length: number): void {
    if (length <= SHORT_TEXT_MAX) this.u8(MARK.shortText | length);
    else this.#sized(MARK.text, length);
  }

  /** Writes `size` in the narrowest of the 8-, 16- and 32-bit encodings that start at `type8`. */
  #sized(type8: number, size: number): this {
    if (size < 2 ** 8) return this.u8(type8).u8(size);
    if (size < 2 ** 16)
      return this.u8(type8 + 1)
        .u8(size >>> 8)
        .u8(size & 0xff);
    return this.u8(type8 + 2).u32(size);
  }

  /** Reserves `count` bytes and returns their offset. */
  #extend(count: number): number {
    const start = this.#length;
    this.#length += count;
    if (this.#length > this.#bytes.length) this.#grow();
    return start;
  }
  /** Doubles the buffer, but stops at `CAPACITY_KEPT` if that suffices, so that it is reused. */
  #grow(): void {
    const doubled = this.#length * 2;
    this.#resize(this.#length <= CAPACITY_KEPT ? Math.min(doubled, CAPACITY_KEPT) : doubled);
  }
  #resize(capacity: number): void {
    const before = this.#bytes.subarray(0, this.#length);
    this.#bytes = new Uint8Array(capacity);
    this.#bytes.set(before);
    this.#view = new DataView(this.#bytes.buffer);
  }
}

/** Shared between calls, which is safe because encoding is synchronous. */
const writer = new ByteWriter();

/** Wraps a payload in a record. */
export function encodeRecordPayload(payload: Uint8Array): Uint8Array {
  const start = writer.beginRecord();
  return writer.append(payload).endRecord(start).take();
}

/** Encodes a record of float64 numbers. Integers up to 2^53 are exact. */
export function encodeNumberRecord(numbers: readonly number[]): Uint8Array {
  const start = writer.beginRecord();
  for (const number of numbers) writer.f64(number);
  return writer.endRecord(start).take();
}

type CopyBytes = (source: ByteSlice, target: Uint8Array, at: number) => void;
/** The portable implementation. Bun's `Buffer.copy` needs no view and takes half the time. */
export const copyBytesByView: CopyBytes = ({ bytes, end, start }, target, at) =>
  target.set(bytes.subarray(start, end), at);
const nativeCopy = bunBuffer?.prototype.copy;

/** Copies an extent into `target`, which must be large enough. */
export const copyBytes: CopyBytes = nativeCopy
  ? ({ bytes, end, start }, target, at) => nativeCopy.call(bytes, target, at, start, end)
  : copyBytesByView;
