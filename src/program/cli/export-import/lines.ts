/** Decodes a text file line by line, whatever encoding and line endings it was saved with. */
import { UsageError } from "../exit-codes";

export interface Line {
  /** Counts from 1. */
  readonly number: number;
  readonly text: string;
}

const LF = 0x0a;
const CR = 0x0d;

/** Files that cannot be read, by their first bytes in hex. */
const UNREADABLE: readonly (readonly [start: RegExp, reason: string])[] = [
  [/^(fffe0000|0000feff|000000|..000000)/, "the text is UTF-32; save it as UTF-8"],
  [/^1f8b/, "the data is compressed; pipe it through gunzip"],
  [/^504b0304/, "the data is a ZIP archive or a spreadsheet, not JSON Lines"],
];

/** JSON starts with an ASCII character, so a zero byte identifies UTF-16 that has no BOM. */
function detectEncoding(bytes: Buffer): "utf-8" | "utf-16le" | "utf-16be" {
  const start = bytes.toString("hex", 0, 4);
  const unreadable = UNREADABLE.find(([pattern]) => pattern.test(start));
  if (unreadable !== undefined) throw new UsageError(`line 1: ${unreadable[1]}`);
  if (/^(fffe|..00)/.test(start)) return "utf-16le";
  return /^(feff|00)/.test(start) ? "utf-16be" : "utf-8";
}

/** Yields the lines without their endings. Throws a `UsageError` at the first malformed one. */
export function* readLines(bytes: Buffer): Generator<Line> {
  const encoding = detectEncoding(bytes);
  const decoder = new TextDecoder(encoding, { fatal: true });
  const width = encoding === "utf-8" ? 1 : 2;
  const unitAt = (at: number): number | undefined => {
    if (width === 1) return bytes[at];
    if (at + width > bytes.length) return undefined;
    return encoding === "utf-16le" ? bytes.readUInt16LE(at) : bytes.readUInt16BE(at);
  };
  const decode = (number: number, start: number, end: number): Line => {
    try {
      return { number, text: decoder.decode(bytes.subarray(start, end)) };
    } catch {
      const hint = "convert the file to UTF-8, for example with iconv -f windows-1252 -t utf-8";
      const cause = width === 1 ? `UTF-8; ${hint}` : "UTF-16; the file is damaged or incomplete";
      throw new UsageError(`line ${number}: the text is not valid ${cause}`);
    }
  };
  let number = 1;
  let start = 0;
  for (let at = 0; at < bytes.length; at += width) {
    const unit = unitAt(at);
    if (unit !== LF && unit !== CR) continue;
    yield decode(number++, start, at);
    if (unit === CR && unitAt(at + width) === LF) at += width;
    start = at + width;
  }
  if (start < bytes.length) yield decode(number, start, bytes.length);
}
