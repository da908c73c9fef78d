/** Reads and writes protobuf's wire types: varints and length-delimited values. */
import { MalformedMessage } from "./schema";

export const VARINT = 0;
export const FIXED_64 = 1;
export const LENGTH_DELIMITED = 2;
export const FIXED_32 = 5;
export const TWO_POW_32 = 2 ** 32;

const INITIAL_BYTES = 4096;
const RETAINED_BYTES_MAX = 65_536;

/** Reads a buffer from front to back. */
export class Reader {
  at = 0;
  depth = 0;
  /** How many more nested messages may be read. */
  messagesLeft = Number.POSITIVE_INFINITY;
  /** The halves of the last varint. */
  low = 0;
  high = 0;

  constructor(
    private readonly bytes: Uint8Array,
    /** The end offset of the message that is being read. */
    public end = bytes.length,
  ) {}

  varint(): void {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.at >= this.end) throw new MalformedMessage("the message is cut off");
      const byte = this.bytes[this.at++] ?? 0;
      const bits = byte & 0x7f;
      if (shift < 28) low |= bits << shift;
      else if (shift === 28) {
        low |= bits << 28;
        high = bits >>> 4;
      } else high |= bits << (shift - 32);
      if (byte < 0x80) {
        this.low = low >>> 0;
        this.high = high >>> 0;
        return;
      }
    }
    throw new MalformedMessage("a number has more than 64 bits");
  }

  /** Reads a length prefix, and returns the end offset of the value that follows it. */
  readFieldEnd(): number {
    this.varint();
    const end = this.at + this.low;
    if (this.high !== 0 || end > this.end) throw new MalformedMessage("the message is cut off");
    return end;
  }

  /** Reads a length-delimited value without copying it. */
  next(): Uint8Array {
    const end = this.readFieldEnd();
    const bytes = this.bytes.subarray(this.at, end);
    this.at = end;
    return bytes;
  }

  skip(wireType: number): void {
    if (wireType === VARINT) this.varint();
    else if (wireType === LENGTH_DELIMITED) this.at = this.readFieldEnd();
    else if (wireType === FIXED_64) this.at += 8;
    else if (wireType === FIXED_32) this.at += 4;
    else throw new MalformedMessage(`there is no wire type ${wireType}`);
    if (this.at > this.end) throw new MalformedMessage("the message is cut off");
  }
}

/** Writes back to front, so that the length of a nested message is known when it is written. */
export class Writer {
  private bytes = new Uint8Array(INITIAL_BYTES);
  /** The offset of the first written byte. */
  private at = this.bytes.length;

  /** The number of bytes written. Unlike `at`, it does not change when the buffer grows. */
  get length(): number {
    return this.bytes.length - this.at;
  }

  /** Reserves `count` bytes at the front, and returns their offset. */
  private reserve(count: number): number {
    if (count > this.at) {
      const larger = new Uint8Array(2 * this.bytes.length + count);
      larger.set(this.bytes.subarray(this.at), larger.length - this.length);
      this.at = larger.length - this.length;
      this.bytes = larger;
    }
    this.at -= count;
    return this.at;
  }

  /** Writes a safe integer as a varint. A negative one takes 64 bits. */
  number(value: number): void {
    const low = value >>> 0;
    this.varint(low, low === value ? 0 : Math.floor(value / TWO_POW_32) >>> 0);
  }

  varint(lowHalf: number, highHalf: number): void {
    let low = lowHalf;
    let high = highHalf;
    if (high === 0 && low < 0x80) {
      const at = this.reserve(1);
      this.bytes[at] = low;
      return;
    }
    const bits = high === 0 ? 32 - Math.clz32(low) : 64 - Math.clz32(high);
    let at = this.reserve(Math.ceil(bits / 7));
    while (high !== 0 || low > 0x7f) {
      this.bytes[at++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    this.bytes[at] = low;
  }

  lengthDelimited(bytes: Uint8Array): void {
    // Reserve first, because that may replace `this.bytes`.
    const at = this.reserve(bytes.length);
    this.bytes.set(bytes, at);
    this.number(bytes.length);
  }

  /** Returns a copy of the written bytes, preceded by `reservedBytes` zeros. */
  written(reservedBytes: number): Uint8Array {
    const copy = new Uint8Array(reservedBytes + this.length);
    copy.set(this.bytes.subarray(this.at), reservedBytes);
    return copy;
  }

  /** Copies the written bytes to `target`, and resets the writer. It keeps its buffer. */
  moveTo(target: Uint8Array, offset: number): void {
    target.set(this.bytes.subarray(this.at), offset);
    this.discard();
  }

  /** Resets the writer. It keeps its buffer. */
  discard(): void {
    this.at = this.bytes.length;
  }

  /** Resets the writer, and frees the buffer if a large message has grown it. */
  clear(): void {
    if (this.bytes.length > RETAINED_BYTES_MAX) this.bytes = new Uint8Array(INITIAL_BYTES);
    this.at = this.bytes.length;
  }
}
