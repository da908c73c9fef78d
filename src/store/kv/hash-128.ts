/**
 * A fast 128-bit hash of what the store holds: against accidents, not against attackers.
 *
 * Source: the rounds of MurmurHash3 x86_128 (Austin Appleby, public domain). A field is padded with
 * zeros to blocks of four 32-bit words and followed by its length, so that no two lists of fields
 * look alike. Fingerprints outlive a release: fields, constants and rounds never change.
 */
import { viewOf } from "../../codec/byte-reader";
import { UTF8_BYTES_PER_UNIT_MAX } from "../../codec/byte-writer";
import type { ValueInPlace } from "../../codec/commands";
import { bytesOfKey } from "../../model/key";
import { type Key, VALUE_KINDS, type Value } from "../../model/types";

/** Four 32-bit words. */
const BLOCK_BYTES = 16;
/** Room for a short text. */
const STRETCH_BYTES = 16 * 1024;
const SHORT_TEXT_UNITS = Math.floor(STRETCH_BYTES / UTF8_BYTES_PER_UNIT_MAX);

const C1 = 0x239b961b;
const C2 = 0xab0e9789;
const C3 = 0x38b34ae5;
const C4 = 0xa1e38b93;

const encoder = new TextEncoder();
const stretch = new Uint8Array(STRETCH_BYTES);
const stretchView = new DataView(stretch.buffer);
/** A block that is padded. */
const rest = new DataView(new ArrayBuffer(BLOCK_BYTES));

export class Hash128 {
  /** The four lanes; they hold the hash after `finish`. */
  a = 0;
  b = 0;
  c = 0;
  d = 0;
  #blocks = 0;

  /** Two whole numbers from 0 to 2^53 - 1: one block. */
  numbers(first: number, second: number): this {
    return this.#mix(first | 0, (first / 2 ** 32) | 0, second | 0, (second / 2 ** 32) | 0);
  }

  /** A text's UTF-8. */
  text(text: string): this {
    if (text.length > SHORT_TEXT_UNITS) return this.bytes(encoder.encode(text));
    const { written } = encoder.encodeInto(text, stretch);
    return this.within(stretchView, 0, written);
  }

  /** A key's bytes. */
  key(key: Key): this {
    if (key.length > STRETCH_BYTES) return this.bytes(bytesOfKey(key));
    for (let at = 0; at < key.length; at++) stretch[at] = key.charCodeAt(at);
    return this.within(stretchView, 0, key.length);
  }

  /** Bytes, or the UTF-8 of a text. */
  bytes(bytes: Uint8Array): this {
    return this.within(viewOf(bytes), 0, bytes.length);
  }

  /** Those from `start` up to, excluding, `end`: nothing is copied but what must be padded. */
  within(view: DataView, start: number, end: number): this {
    let at = start;
    for (; at + BLOCK_BYTES <= end; at += BLOCK_BYTES) this.#block(view, at);
    if (at < end) {
      rest.setFloat64(0, 0);
      rest.setFloat64(8, 0);
      for (let place = 0; at < end; at++) rest.setUint8(place++, view.getUint8(at));
      this.#block(rest, 0);
    }
    return this.numbers(end - start, 0);
  }

  /** A value with its kind. */
  value({ bytes, end, kind, start }: ValueInPlace): this {
    return this.valueWithin(kind, viewOf(bytes), start, end);
  }

  /** The same for a caller that has a view of the bytes. */
  valueWithin(kind: Value["kind"], view: DataView, start: number, end: number): this {
    return this.numbers(VALUE_KINDS.indexOf(kind), 0).within(view, start, end);
  }

  /** Spreads every bit over every lane. The lanes are the hash then. */
  finish(): this {
    const a = avalanche(this.a ^ this.#blocks);
    const b = avalanche(this.b ^ this.#blocks);
    const c = avalanche(this.c ^ this.#blocks);
    const d = avalanche(this.d ^ this.#blocks);
    this.a = (a + b + c + d) | 0;
    this.b = (b + this.a) | 0;
    this.c = (c + this.a) | 0;
    this.d = (d + this.a) | 0;
    return this;
  }

  #block(view: DataView, at: number): this {
    return this.#mix(
      view.getInt32(at, true),
      view.getInt32(at + 4, true),
      view.getInt32(at + 8, true),
      view.getInt32(at + 12, true),
    );
  }

  /** A block, by its words. */
  #mix(first: number, second: number, third: number, fourth: number): this {
    this.a ^= Math.imul(rotate(Math.imul(first, C1), 15), C2);
    this.a = (Math.imul((rotate(this.a, 19) + this.b) | 0, 5) + 0x561ccd1b) | 0;
    this.b ^= Math.imul(rotate(Math.imul(second, C2), 16), C3);
    this.b = (Math.imul((rotate(this.b, 17) + this.c) | 0, 5) + 0x0bcaa747) | 0;
    this.c ^= Math.imul(rotate(Math.imul(third, C3), 17), C4);
    this.c = (Math.imul((rotate(this.c, 15) + this.d) | 0, 5) + 0x96cd1c35) | 0;
    this.d ^= Math.imul(rotate(Math.imul(fourth, C4), 18), C1);
    this.d = (Math.imul((rotate(this.d, 13) + this.a) | 0, 5) + 0x32ac3b17) | 0;
    this.#blocks++;
    return this;
  }
}

/** A 32-bit word turned to the left. */
export const rotate = (word: number, by: number): number => (word << by) | (word >>> (32 - by));

/** MurmurHash3's last step: every bit of a word over all of it. */
export function avalanche(word: number): number {
  let mixed = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}
