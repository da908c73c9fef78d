/**
 * Finds the JSON objects in a file: one per line, indented over several lines as `jq` prints them,
 * or as the elements of an array. It only finds their boundaries, and does not parse them.
 */
import { describeJsonError } from "../../../base/json/errors";
import { BODY_BYTES_MAX } from "../../../model/limits";
import { UsageError } from "../exit-codes";
import type { Line } from "./lines";

export interface SourceObject {
  readonly line: number;
  /** The offset of its first byte in the file. */
  readonly start: number;
  /** The number of characters before the object on its first line. */
  readonly offset: number;
  readonly text: string;
}

/** Bounds the search for a missing brace. It leaves space for the indentation of any value. */
const OBJECT_LENGTH_MAX = 4 * BODY_BYTES_MAX;
const EXCERPT_LENGTH = 30;

/** Indents an object to its position, so that errors have the lines and columns of the file. */
export const atFilePosition = ({ line, offset, text }: SourceObject): string =>
  "\n".repeat(line - 1) + " ".repeat(offset) + text;

export function syntaxError(object: SourceObject): UsageError {
  const detail = describeJsonError(atFilePosition(object)) ?? "it is too large";
  return new UsageError(`line ${object.line}: the record is not valid JSON: ${detail}`);
}

/** Yields each object. Throws a `UsageError` for other text, and for an incomplete file. */
export function* findObjects(lines: Iterable<Line>): Generator<SourceObject> {
  /** The part of the current object that is on earlier lines. */
  let open: SourceObject | null = null;
  let depth = 0;
  let arrayLine: number | null = null;
  for (const { number, start: lineStart, text } of lines) {
    /** Where the last object on this line starts: in `text`, and in the bytes of the file. */
    let [from, start] = [0, lineStart];
    for (let at = 0; at < text.length; at++) {
      const character = text.charAt(at);
      if (open !== null) {
        if (character === '"') at = endOfString(text, at);
        else if (character === "{") depth++;
        else if (character === "}" && --depth === 0) {
          yield { ...open, text: open.text + text.slice(from, at + 1) };
          open = null;
        }
      } else if (character === "{") {
        start += Buffer.byteLength(text.slice(from, at));
        open = { line: number, start, offset: at, text: "" };
        [from, depth] = [at, 1];
      } else if (character === "[" && arrayLine === null) arrayLine = number;
      else if (character === "]" && arrayLine !== null) arrayLine = null;
      else if (!/[\s,]/.test(character)) throw notAnObject(number, text.slice(at));
    }
    if (open === null) continue;
    const before: SourceObject = open;
    open = { ...before, text: `${before.text}${text.slice(from)}\n` };
    if (open.text.length > OBJECT_LENGTH_MAX) throw syntaxError(open);
  }
  if (open !== null) {
    const { message } = syntaxError({ ...open, text: open.text.trimEnd() });
    throw new UsageError(`${message}; is the file incomplete, as after a failed export?`);
  }
  if (arrayLine !== null) {
    throw new UsageError(`line ${arrayLine}: the array is never closed; is the file incomplete?`);
  }
}

/** Returns the offset of the closing quote, or the end of the line if there is none. */
function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end >= 0; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text[end - 1 - backslashes] === "\\") backslashes++;
    if (backslashes % 2 === 0) return end;
  }
  return text.length;
}

function notAnObject(line: number, rest: string): UsageError {
  const found = JSON.stringify(rest.slice(0, EXCERPT_LENGTH));
  return new UsageError(
    `line ${line}: expected a record such as {"key":"a","value":1}, but found ${found}`,
  );
}
