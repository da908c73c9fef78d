/** Decodes a file of JSON line by line, because it can be longer than the longest string. */
import { decodeText, type Encoding, jsonEncoding, NOT_TEXT } from "../../../base/text";
import { UsageError } from "../exit-codes";

export interface Line {
  /** Starts at 1. */
  readonly number: number;
  readonly text: string;
}

const LF = 0x0a;
const CR = 0x0d;

/** Yields the lines without their endings. Throws a `UsageError` at the first malformed one. */
export function* readLines(file: Buffer): Generator<Line> {
  const encoding = jsonEncoding(file);
  const bytes = encoding === "utf-8" ? file : Buffer.from(decode(file, encoding, "the file"));
  for (let number = 1, start = 0; start < bytes.length; number++) {
    let end = start;
    while (end < bytes.length && bytes[end] !== LF && bytes[end] !== CR) end++;
    yield { number, text: decode(bytes.subarray(start, end), "utf-8", `line ${number}: the text`) };
    start = end + (bytes[end] === CR && bytes[end + 1] === LF ? 2 : 1);
  }
}

function decode(bytes: Uint8Array, encoding: Encoding, subject: string): string {
  const text = decodeText(bytes, encoding);
  if (text !== null) return text;
  throw new UsageError(`${subject} ${NOT_TEXT}, and unpack it if it is compressed`);
}
