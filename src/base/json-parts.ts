/**
 * Takes JSON apart without changing it: parsed by JavaScript, `1.0` is 1, `-0` written again is 0,
 * and members with names like numbers come first.
 */

/** The texts of the values in an object or list, in order; `text` is well-formed JSON. */
export function partsOf(text: string): readonly string[] {
  const parts: string[] = [];
  let open = 0;
  let start = 1;
  for (let at = 0; at < text.length; at++) {
    const isOutermost = open === 1;
    switch (text[at]) {
      case '"':
        at = endOfString(text, at);
        break;
      case "{":
      case "[":
        open++;
        break;
      case ":":
        if (isOutermost) start = at + 1;
        break;
      case "}":
      case "]":
        open--;
        if (isOutermost && at > start) parts.push(text.slice(start, at));
        break;
      case ",":
        if (isOutermost) {
          parts.push(text.slice(start, at));
          start = at + 1;
        }
        break;
    }
  }
  return parts;
}

/** Where the closing quote of the string that opens at `start` is. */
export function endOfString(text: string, start: number): number {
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
