/** Decodes a file of JSON line by line, because it can be longer than the longest string. */
import { decodeText, type Encoding, jsonEncoding, NOT_TEXT } from "../../../base/text";
import { UsageError } from "../exit-codes";

export interface Line {
  /** Starts at 1. */
  readonly number: number;
  /** The offset of `text` in the bytes that `toUtf8` returns. */
  readonly start: number;
  readonly text: string;
}

const LF = 0x0a;
const CR = 0x0d;
const UTF8_MARK = Buffer.from("\ufeff");

/** Converts a file in UTF-16, and returns any other as it is. */
export function toUtf8(file: Buffer): Buffer {
  const encoding = jsonEncoding(file);
  return encoding === "utf-8" ? file : Buffer.from(decode(file, encoding, "the file"));
}

/** Yields the lines without their endings. Throws a `UsageError` at the first malformed one. */
export function* readLines(file: Buffer): Generator<Line> {
  const bytes = toUtf8(file);
  for (let number = 1, start = 0; start < bytes.length; number++) {
    let end = start;
    while (end < bytes.length && bytes[end] !== LF && bytes[end] !== CR) end++;
    const text = decode(bytes.subarray(start, end), "utf-8", `line ${number}: the text`);
    const hasMark = UTF8_MARK.every((byte, at) => bytes[start + at] === byte);
    yield { number, start: hasMark ? start + UTF8_MARK.length : start, text };
    start = end + (bytes[end] === CR && bytes[end + 1] === LF ? 2 : 1);
  }
}

function decode(bytes: Uint8Array, encoding: Encoding, subject: string): string {
  const text = decodeText(bytes, encoding);
  if (text !== null) return text;
  throw new UsageError(`${subject} ${NOT_TEXT}, and unpack it if it is compressed`);
}
