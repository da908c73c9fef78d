/** Reads what `ByteWriter` has written. Nothing is copied unless a method says so. */
import { readLatin1, readUtf8 } from "../base/bytes";
import { crc32 } from "../base/crc32";
import type { Key } from "../model/types";
import {
  MARK,
  RECORD_HEADER_BYTES,
  RECORD_PAYLOAD_BYTES_MAX,
  SHORT_INTEGER_MAX,
  SHORT_LIST_MAX,
  SHORT_TEXT_MAX,
} from "./byte-writer";

/**
 * Bytes that are not what they claim to be. From a peer it closes that link; from our own log,
 * whose checksum held, it means that we wrote it wrongly, and the node stops.
 */
export class MalformedError extends Error {
  override readonly name = "MalformedError";
  readonly code = "malformed";
  constructor(
    /** What was being read, such as "command" or "hello". */
    readonly subject: string,
    /** What is wrong with it, for people; carries no user data. */
    readonly detail: string,
  ) {
    super(`malformed ${subject}: ${detail}`);
  }
}

/**
 * What stands at a position: a whole record, zeros or the end of the bytes, a record that reaches
 * beyond the end of the bytes, or something whose checksum does not hold.
 */
export type RecordCheck = "intact" | "absent" | "cut" | "damaged";

/**
 * The same whole number. The runtime may hold one that it has read as a float, and discards
 * optimized code again and again that uses such a float as a position.
 */
export const asInteger: (whole: number) => number = Math.trunc;

const NOTHING = new Uint8Array(0);

/** Reads one field after another. Each method throws `MalformedError` where another one stands. */
export class ByteReader {
  bytes: Uint8Array;
  /** Where the next field begins. */
  position = 0;
  #view: DataView | null = null;

  constructor(
    /** What is read, for messages. */
    private readonly subject: string,
    bytes: Uint8Array = NOTHING,
  ) {
    this.bytes = bytes;
  }

  /** Begins with other bytes, from `start` on. */
  open(bytes: Uint8Array, start = 0): this {
    if (bytes !== this.bytes) this.#view = null;
    this.bytes = bytes;
    this.position = start;
    return this;
  }

  /** Of the same memory as `bytes`. Made when it is needed, because that takes long. */
  get view(): DataView {
    this.#view ??= viewOf(this.bytes);
    return this.#view;
  }

  get isAtEnd(): boolean {
    return this.position === this.bytes.length;
  }

  fail(detail: string): never {
    throw new MalformedError(this.subject, detail);
  }

  /** Checks that nothing follows, and lets the bytes go. */
  end(): void {
    if (!this.isAtEnd) this.fail("more follows its last field");
    this.open(NOTHING);
  }

  /** Passes `count` bytes and returns where they begin. */
  skip(count: number): number {
    const start = this.position;
    if (count > this.bytes.length - start) this.fail("it ends within a field");
    this.position = asInteger(start + count);
    return start;
  }

  u8(): number {
    return this.bytes[this.position++] ?? this.fail("it ends within a field");
  }
  u16(): number {
    return (this.u8() << 8) | this.u8();
  }
  u32(): number {
    return ((this.u16() << 16) | this.u16()) >>> 0;
  }
  f64(): number {
    return this.view.getFloat64(this.skip(8));
  }
  varint(): number {
    let value = 0;
    for (let factor = 1; ; factor *= 0x80) {
      const byte = this.u8();
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return Number.isSafeInteger(value) ? value : this.fail("an unsafe number");
      if (factor > Number.MAX_SAFE_INTEGER) this.fail("an endless number");
    }
  }

  /** The same for up to 64 bits; what has more than 49 is of type `bigint`. */
  longVarint(): number | bigint {
    let last = this.position;
    while ((this.bytes[last] ?? 0) >= 0x80) last++;
    const length = last + 1 - this.position;
    if (length <= 7) return this.varint();
    if (length > 10) this.fail("an endless number");
    let value = 0n;
    for (const first = this.skip(length); last >= first; last--) {
      value = (value << 7n) | BigInt((this.bytes[last] ?? 0) & 0x7f);
    }
    return BigInt.asUintN(64, value);
  }

  /** msgpack: the length of the list that begins here; `due`, if it has to have so many items. */
  list(due?: number): number {
    const mark = this.u8();
    const length =
      (mark & ~SHORT_LIST_MAX) === MARK.shortList ? mark & SHORT_LIST_MAX : this.#longList(mark);
    return length === (due ?? length) ? length : this.fail(`${length} fields`);
  }
  /** Reads `length` items, by default those of the list that begins here. */
  items<Item>(read: (reader: this) => Item, length = this.list()): Item[] {
    const items: Item[] = [];
    // A length that lies ends where the bytes do.
    for (let left = length; left > 0; left--) items.push(read(this));
    return items;
  }
  /** Passes nil, if that comes. */
  nil(): boolean {
    return this.passes(MARK.nil);
  }
  /** Passes a mark, if that comes. */
  passes(mark: number): boolean {
    if (this.bytes[this.position] !== mark) return false;
    this.position++;
    return true;
  }
  boolean(): boolean {
    if (this.passes(MARK.true)) return true;
    return this.passes(MARK.false) ? false : this.fail("a field is not a boolean");
  }
  /** A whole number from 0 to 2^53 - 1. */
  integer(): number {
    const mark = this.u8();
    if (mark <= SHORT_INTEGER_MAX) return mark;
    if (mark !== MARK.float) return this.#size(mark - MARK.integer, "a whole number");
    const value = this.f64();
    return Number.isSafeInteger(value) && value >= 0 ? value : this.fail(NOT_WHOLE);
  }
  /** The same up to 2^64 - 1; a long one is of type `bigint`. */
  longInteger(): number | bigint {
    if (this.passes(MARK.integer64)) return this.view.getBigUint64(this.skip(8));
    if (!this.passes(MARK.signed64)) return this.integer();
    // Leaders of earlier versions send numbers below 2^63 as signed integers.
    const value = this.view.getBigInt64(this.skip(8));
    return value >= 0n ? value : this.fail(NOT_WHOLE);
  }
  /** A whole number that was written by `float`: it always has nine bytes. */
  float(): number {
    return this.bytes[this.position] === MARK.float ? this.integer() : this.fail(NOT_WHOLE);
  }
  /** An integer from 1: identities and incarnations start there. */
  positive(): number {
    return this.integer() || this.fail("a field is 0");
  }
  /** Text of at most `lengthMax` UTF-16 units. */
  text(lengthMax?: number): string {
    const start = this.skipText();
    const text = readUtf8(this.bytes, start, this.position);
    if (lengthMax !== undefined && text.length > lengthMax) {
      this.fail(`a text is longer than ${lengthMax}`);
    }
    return text;
  }
  /** One of `words`. */
  word<Word extends string>(words: readonly Word[]): Word {
    const text = this.text();
    return words.find((word) => word === text) ?? this.fail("a field is an unknown word");
  }
  /** Text as the key of its bytes. */
  textAsKey(): Key {
    const start = this.skipText();
    return readLatin1(this.bytes, start, this.position) as Key;
  }
  /** A view of the bytes. */
  bytesField(): Uint8Array {
    const start = this.skipBytes();
    return this.bytes.subarray(start, this.position);
  }
  /** Passes text, whose UTF-8 ends at `position`, and returns where it begins. */
  skipText(): number {
    const mark = this.u8();
    const isShort = (mark & ~SHORT_TEXT_MAX) === MARK.shortText;
    return this.skip(isShort ? mark & SHORT_TEXT_MAX : this.#size(mark - MARK.text, "text"));
  }
  /** Passes bytes, which end at `position`, and returns where they begin. */
  skipBytes(): number {
    return this.skip(this.#size(this.u8() - MARK.bytes, "bytes"));
  }

  /** Checks the record that begins at `offset`. */
  checkRecord(offset: number): RecordCheck {
    const remaining = this.bytes.length - offset;
    if (remaining < RECORD_HEADER_BYTES) return isZero(this.bytes, offset) ? "absent" : "cut";
    const length = this.view.getUint32(offset);
    // Signed: see `crc32`.
    const checksum = this.view.getInt32(offset + 4);
    if (length === 0) return checksum === 0 ? "absent" : "damaged";
    if (length > RECORD_PAYLOAD_BYTES_MAX) return "damaged";
    if (length > remaining - RECORD_HEADER_BYTES) return "cut";
    const payload = offset + RECORD_HEADER_BYTES;
    const actual = crc32(this.bytes.subarray(payload, payload + length)) | 0;
    return actual === checksum ? "intact" : "damaged";
  }
  /** Where the record at `offset` ends, by its own claim: exclusive. */
  recordEnd(offset: number): number {
    return offset + RECORD_HEADER_BYTES + this.view.getUint32(offset);
  }

  #longList(mark: number): number {
    if (mark === MARK.list16) return this.u16();
    return mark === MARK.list32 ? this.u32() : this.fail("a field is not a list");
  }

  /** The size behind a mark, whose distance from the first of its three marks is `width`. */
  #size(width: number, kind: string): number {
    if (width === 0) return this.u8();
    if (width === 1) return this.u16();
    return width === 2 ? this.u32() : this.fail(`a field is not ${kind}`);
  }
}

const NOT_WHOLE = "a field is not a whole number";

export const viewOf = ({ buffer, byteOffset, length }: Uint8Array): DataView =>
  new DataView(buffer, byteOffset, length);

/** Whether nothing but zeros follows from `offset` on. */
export function isZero(bytes: Uint8Array, offset: number): boolean {
  for (let position = offset; position < bytes.length; position++) {
    if (bytes[position] !== 0) return false;
  }
  return true;
}
