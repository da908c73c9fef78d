/** Locates errors in JSON, because the runtime's parser reports no position. */

const WHITE_SPACE = /[ \t\n\r]*/y;
const NUMBER_OR_WORD = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?|true|false|null/y;
/** Everything but quotes, backslashes and the characters below a space. */
const UNESCAPED = /[ !#-[\]-\uffff]*/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;

/** "line 3, column 7" for an offset in `text`. Both count from 1; columns count characters. */
export function describePosition(text: string, offset: number): string {
  let [line, column] = [1, 1];
  for (const character of text.slice(0, offset)) {
    if (character === "\n") line++;
    column = character === "\n" ? 1 : column + 1;
  }
  return `line ${line}, column ${column}`;
}

/** The first syntax error in `text` with its position; null if it is well-formed. */
export function describeJsonError(text: string): string | null {
  const scanner = new Scanner(text);
  const expected = scanner.scan();
  if (expected === null) return null;
  const code = text.codePointAt(scanner.offset);
  const found = code === undefined ? "the end of the text" : describeCharacter(code);
  return `${describePosition(text, scanner.offset)}: expected ${expected}, but found ${found}`;
}

/** The offset of the first member name that repeats one of the same object; null if none does. */
export function findRepeatedName(text: string): number | null {
  const scanner = new Scanner(text);
  scanner.scan();
  return scanner.repeatedNameOffset;
}

function describeCharacter(code: number): string {
  if (code === 0x27) return "a single quote";
  if (code > 0x20 && code < 0x7f) return `'${String.fromCodePoint(code)}'`;
  return `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
}

/** Its methods return what was expected at `offset`, or null if they succeed. It never recurses. */
class Scanner {
  offset = 0;
  repeatedNameOffset: number | null = null;
  /** The member names of each open object; null for an open array. */
  private readonly open: (Set<string> | null)[] = [];

  constructor(private readonly text: string) {}

  scan(): string | null {
    for (;;) {
      const depth = this.open.length;
      const expected = this.memberName() ?? this.value();
      if (expected !== null) return expected;
      if (this.open.length > depth) continue;
      while (this.open.length > 0 && this.take(this.closer())) this.open.pop();
      if (this.open.length === 0) break;
      if (!this.take(",")) return `',' or '${this.closer()}'`;
    }
    this.skip(WHITE_SPACE);
    return this.offset === this.text.length ? null : "the end of the text";
  }

  private closer(): string {
    return this.open.at(-1) === null ? "]" : "}";
  }

  /** Within an object, reads a name and its colon. */
  private memberName(): string | null {
    const names = this.open.at(-1);
    if (!names) return null;
    if (!this.take('"')) return "a member name in double quotes";
    const start = this.offset - 1;
    const expected = this.restOfString();
    if (expected !== null) return expected;
    const name: string = JSON.parse(this.text.slice(start, this.offset));
    if (names.has(name)) this.repeatedNameOffset ??= start;
    names.add(name);
    return this.take(":") ? null : "':'";
  }

  /** Reads a whole value, or opens an object or array that is not empty. */
  private value(): string | null {
    if (this.take('"')) return this.restOfString();
    if (this.take("{")) {
      if (!this.take("}")) this.open.push(new Set());
    } else if (this.take("[")) {
      if (!this.take("]")) this.open.push(null);
    } else if (!this.skip(NUMBER_OR_WORD)) return "a value";
    return null;
  }

  private restOfString(): string | null {
    do this.skip(UNESCAPED);
    while (this.skip(ESCAPE));
    if (this.text[this.offset] === "\\") {
      this.offset++;
      return "an escape such as \\n, \\\\ or \\u00e9";
    }
    if (this.text[this.offset] !== '"') return "a closing quote";
    this.offset++;
    return null;
  }

  private take(character: string): boolean {
    this.skip(WHITE_SPACE);
    if (this.text[this.offset] !== character) return false;
    this.offset++;
    return true;
  }

  private skip(pattern: RegExp): boolean {
    pattern.lastIndex = this.offset;
    if (!pattern.test(this.text)) return false;
    this.offset = pattern.lastIndex;
    return true;
  }
}
