/**
 * Splits JSON text without reserializing it. A round trip through JavaScript would turn `1.0` into
 * `1` and `-0` into `0`, and would move members with numeric names to the front.
 */

export interface JsonLayout {
  /** The text without the white space between tokens. */
  readonly text: string;
  /** The start and end offsets in `text` of each value of the outermost object or array. */
  readonly valueOffsets: readonly number[];
  /** The number of members of all objects, counting repeated names. */
  readonly members: number;
  readonly depth: number;
}

/**
 * Scans well-formed JSON. `onLiteral` is called at the start of each number, `true`, `false` and
 * `null`, and returns the position of its last character.
 */
export function scanJsonLayout(
  json: string,
  onLiteral?: (json: string, start: number) => number,
): JsonLayout {
  const valueOffsets: number[] = [];
  let text = "";
  /** The input before this offset has been copied to `text`. */
  let start = 0;
  let members = 0;
  let depth = 0;
  let depthMax = 0;
  let isList = false;
  for (let at = 0; at < json.length; at++) {
    const outputOffset = text.length + at - start;
    switch (json[at]) {
      case '"':
        at = endOfString(json, at);
        break;
      case ":":
        members++;
        if (depth === 1) valueOffsets.push(outputOffset + 1);
        break;
      case ",":
        if (depth === 1) valueOffsets.push(outputOffset);
        if (depth === 1 && isList) valueOffsets.push(outputOffset + 1);
        break;
      case "{":
      case "[":
        if (depth === 0) isList = json[at] === "[";
        if (depth === 0 && isList) valueOffsets.push(outputOffset + 1);
        depthMax = Math.max(depthMax, ++depth);
        break;
      case "}":
      case "]":
        if (--depth === 0) valueOffsets.push(outputOffset);
        break;
      case " ":
      case "\t":
      case "\n":
      case "\r":
        if (at > start) text += json.slice(start, at);
        start = at + 1;
        break;
      default:
        if (onLiteral !== undefined) at = onLiteral(json, at);
    }
  }
  return { text: text + json.slice(start), valueOffsets, members, depth: depthMax };
}

/** Returns the text of each value in a well-formed object or array, in order. */
export function splitJson(json: string): readonly string[] {
  const { valueOffsets, text } = scanJsonLayout(json);
  const parts: string[] = [];
  if (text === "[]") return parts;
  for (let at = 1; at < valueOffsets.length; at += 2) {
    parts.push(text.slice(valueOffsets[at - 1], valueOffsets[at]));
  }
  return parts;
}

/** Returns the offset of the closing quote of the string that opens at `start`. */
function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); ; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text[end - 1 - backslashes] === "\\") backslashes++;
    if (backslashes % 2 === 0) return end;
  }
}

const IS_JSON_TEXT = Symbol.for("balsa.isJsonText");

/** JSON that is sent and displayed verbatim, which preserves digits and member order. */
export class JsonText {
  constructor(readonly text: string) {}

  /** @internal */
  get [IS_JSON_TEXT](): true {
    return true;
  }
}

/** Also recognizes the `JsonText` of another copy of the client, as in `balsa/testing`. */
export const isAnyJsonText = (value: unknown): value is JsonText =>
  typeof value === "object" && value !== null && IS_JSON_TEXT in value;

/**
 * Parses an API response. A stored value that JavaScript would serialize differently becomes a
 * `JsonText`. Throws `SyntaxError` for invalid JSON.
 */
export function parseResponseJson(json: string): unknown {
  const read: unknown = JSON.parse(json);
  const isObject = typeof read === "object" && read !== null;
  if (!isObject || JSON.stringify(read) === json.trim()) return read;
  const parts = splitJson(json);
  if (Array.isArray(read)) return read.map((_, at) => parseResponseJson(parts[at] ?? ""));
  const members = Object.keys(read).map((name, at) => {
    const part = parts[at] ?? "";
    return [name, name === "value" ? parseStoredValue(part) : parseResponseJson(part)];
  });
  return Object.fromEntries(members);
}

function parseStoredValue(json: string): unknown {
  const read: unknown = JSON.parse(json);
  return typeof read === "string" || JSON.stringify(read) === json ? read : new JsonText(json);
}
