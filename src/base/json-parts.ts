/**
 * Takes JSON apart without changing it: parsed by JavaScript, `1.0` is 1, `-0` written again is 0,
 * and members with names like numbers come first.
 */

export interface JsonLayout {
  /** The text without the white space between tokens. */
  readonly text: string;
  /** Where in `text` each value of the outermost object or list begins and ends. */
  readonly memberEdges: readonly number[];
  /** The number of members of all objects, counting repeated names. */
  readonly members: number;
  readonly depth: number;
}

/**
 * Scans well-formed JSON. `onWord` is called at the start of each number, `true`, `false` and
 * `null`, and returns the position of its last character.
 */
export function layoutOf(
  json: string,
  onWord?: (json: string, start: number) => number,
): JsonLayout {
  const memberEdges: number[] = [];
  let text = "";
  /** Everything before it is in `text`. */
  let start = 0;
  let members = 0;
  let open = 0;
  let depth = 0;
  let isList = false;
  for (let at = 0; at < json.length; at++) {
    const edge = text.length + at - start;
    switch (json[at]) {
      case '"':
        at = endOfString(json, at);
        break;
      case ":":
        members++;
        if (open === 1) memberEdges.push(edge + 1);
        break;
      case ",":
        if (open === 1) memberEdges.push(edge);
        if (open === 1 && isList) memberEdges.push(edge + 1);
        break;
      case "{":
      case "[":
        if (open === 0) isList = json[at] === "[";
        if (open === 0 && isList) memberEdges.push(edge + 1);
        depth = Math.max(depth, ++open);
        break;
      case "}":
      case "]":
        if (--open === 0) memberEdges.push(edge);
        break;
      case " ":
      case "\t":
      case "\n":
      case "\r":
        if (at > start) text += json.slice(start, at);
        start = at + 1;
        break;
      default:
        if (onWord !== undefined) at = onWord(json, at);
    }
  }
  return { text: text + json.slice(start), memberEdges, members, depth };
}

/** The texts of the values in an object or list, in order; `json` is well-formed. */
export function partsOf(json: string): readonly string[] {
  const { memberEdges, text } = layoutOf(json);
  const parts: string[] = [];
  if (text === "[]") return parts;
  for (let at = 1; at < memberEdges.length; at += 2) {
    parts.push(text.slice(memberEdges[at - 1], memberEdges[at]));
  }
  return parts;
}

/** Where the closing quote of the string that opens at `start` is. */
function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); ; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text[end - 1 - backslashes] === "\\") backslashes++;
    if (backslashes % 2 === 0) return end;
  }
}

/** JSON that is sent and shown as it is written, with every digit and every name. */
export class JsonText {
  constructor(readonly text: string) {}
}

/**
 * Parses an answer of the API. A stored value that JavaScript would write in another way becomes a
 * `JsonText`. **Errors**: `SyntaxError`.
 */
export function readAnswer(json: string): unknown {
  const read: unknown = JSON.parse(json);
  const isObject = typeof read === "object" && read !== null;
  if (!isObject || JSON.stringify(read) === json.trim()) return read;
  const parts = partsOf(json);
  if (Array.isArray(read)) return read.map((_, at) => readAnswer(parts[at] ?? ""));
  const members = Object.keys(read).map((name, at) => {
    const part = parts[at] ?? "";
    return [name, name === "value" ? storedIn(part) : readAnswer(part)];
  });
  return Object.fromEntries(members);
}

function storedIn(json: string): unknown {
  const read: unknown = JSON.parse(json);
  return typeof read === "string" || JSON.stringify(read) === json ? read : new JsonText(json);
}
