/**
 * Gives all spellings of a JSON value one text, so that conditions can compare them:
 *
 *     {"b": 1.0, "a": "\u00e9"}    becomes    {"a":"é","b":1}
 *
 * It runs while an entry is applied. `JSON.parse` cannot pause, and a megabyte of small objects
 * would delay heartbeats, so this parser works in slices. It also bounds the depth.
 */
import { endOfString } from "../base/json/scanner";
import { type Sliced, sortInSlices } from "../base/sliced";
import { JSON_DEPTH_MAX } from "./limits";
import { fitsDouble } from "./strict-json";

const SPACE = /[ \t\n\r]*/y;
const LITERAL = /true|false|null|(-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)/y;
/** Parsing this many characters is one unit of work. */
const UNIT_LENGTH = 8;
const STEP_LENGTH = 1_024;

/** Returns null if `text` is no JSON that the API would store. */
export function* canonicalJson(text: string): Sliced<string | null> {
  const parser = new Parser(text);
  const json = parser.isAtContainer() ? yield* parser.container(1) : parser.scalar();
  yield parser.takeUnits();
  return parser.peek() === "" ? json : null;
}

interface Member {
  /** With its colon, or empty in an array. */
  readonly name: string;
  readonly value: string;
}

const byName = (one: Member, other: Member): number => (one.name < other.name ? -1 : 1);

/** Each method returns canonical text, or null for invalid JSON. */
class Parser {
  #at = 0;
  /** The work before this offset has been reported. */
  #countedAt = 0;

  constructor(private readonly text: string) {}

  /** Skips white space, and returns the next character, or "" at the end. */
  peek(): string {
    if (this.text.charCodeAt(this.#at) <= 0x20) this.#match(SPACE);
    return this.text.charAt(this.#at);
  }

  isAtContainer(): boolean {
    const next = this.peek();
    return next === "{" || next === "[";
  }

  takeUnits(): number {
    const units = Math.ceil((this.#at - this.#countedAt) / UNIT_LENGTH);
    this.#countedAt = this.#at;
    return units;
  }

  *container(depth: number): Sliced<string | null> {
    if (depth > JSON_DEPTH_MAX) return null;
    const opening = this.text.charAt(this.#at++);
    const closing = opening === "{" ? "}" : "]";
    const members: Member[] = [];
    while (!this.#skip(closing)) {
      if (members.length > 0 && !this.#skip(",")) return null;
      const name = opening === "{" ? this.#name() : "";
      if (name === null) return null;
      const value = this.isAtContainer() ? yield* this.container(depth + 1) : this.scalar();
      if (value === null) return null;
      members.push({ name, value });
      if (this.#at - this.#countedAt >= STEP_LENGTH) yield this.takeUnits();
    }
    const isSorted = opening === "[" || members.length < 2;
    const sorted = isSorted ? members : yield* sortInSlices(members, byName);
    // Unlike `join`, concatenation does not copy a nested value once for each level.
    let json = "";
    for (const { name, value } of sorted) json += `${json && ","}${name}${value}`;
    return opening + json + closing;
  }

  scalar(): string | null {
    if (this.peek() === '"') return this.#string();
    const [literal = null, number] = this.#match(LITERAL) ?? [];
    if (number === undefined) return literal;
    return fitsDouble(number) ? String(Number(number)) : null;
  }

  #name(): string | null {
    const name = this.peek() === '"' ? this.#string() : null;
    return name !== null && this.#skip(":") ? `${name}:` : null;
  }

  #string(): string | null {
    const start = this.#at;
    const end = endOfString(this.text, start);
    if (end === -1) return null;
    this.#at = end + 1;
    try {
      return JSON.stringify(JSON.parse(this.text.slice(start, this.#at)));
    } catch {
      return null;
    }
  }

  #skip(character: string): boolean {
    if (this.peek() !== character) return false;
    this.#at++;
    return true;
  }

  #match(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#at;
    const match = pattern.exec(this.text);
    if (match !== null) this.#at = pattern.lastIndex;
    return match;
  }
}
