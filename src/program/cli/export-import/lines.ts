/** Decodes a text file line by line, because it can be longer than the longest string. */
import { decodeText, markedEncoding, NOT_TEXT } from "../../../base/text";
import { UsageError } from "../exit-codes";

export interface Line {
  /** Counts from 1. */
  readonly number: number;
  readonly text: string;
}

/** Yields the lines without their line feeds. Throws a `UsageError` at the first malformed one. */
export function* readLines(file: Buffer): Generator<Line> {
  const bytes = markedEncoding(file) ? Buffer.from(decodeLine(file, 1).text) : file;
  for (let number = 1, start = 0; start < bytes.length; number++) {
    const end = bytes.indexOf("\n", start) + 1 || bytes.length;
    yield decodeLine(bytes.subarray(start, end), number);
    start = end;
  }
}

function decodeLine(bytes: Uint8Array, number: number): Line {
  const text = decodeText(bytes);
  if (text === null)
    throw new UsageError(`line ${number}: the text ${NOT_TEXT}, and unpack it if it is compressed`);
  return { number, text: text.trimEnd() };
}
