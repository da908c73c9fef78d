/**
 * Parses JSON whose own text is stored. Refuses what readers would understand in different ways:
 * many keep one of two members of the same name, and round numbers to doubles.
 */

import { describeJsonError, describePosition, findRepeatedName } from "../../base/json-errors";
import { type JsonLayout, layoutOf } from "../../base/json-parts";
import { invalidRequest, refused } from "../../model/errors";
import { JSON_DEPTH_MAX, TXN_BYTES_MAX } from "../../model/limits";

export type JsonTree =
  | string
  | number
  | boolean
  | null
  | readonly JsonTree[]
  | { readonly [name: string]: JsonTree };

export interface StrictJson extends Pick<JsonLayout, "text" | "memberEdges"> {
  readonly parsed: JsonTree;
}

/** The largest transaction, plus the syntax of its operations. Units: characters. */
export const JSON_STRUCTURE_MAX = TXN_BYTES_MAX + 256 * 1024;
/** Only this much of a string counts, because escapes can make a valid one six times as long. */
const STRING_WEIGHT_MAX = 16;

/** Parses `sent`. **Errors**: `invalid_request` if it is malformed or ambiguous; `too_large`. */
export function parseStrictJson(sent: string): StrictJson {
  if (sent.length > JSON_STRUCTURE_MAX) assertSmallStructure(sent);
  const parsed = parse(sent);
  const { depth, memberEdges, members, text } = layoutOf(sent, endOfWord);
  assertDepth(depth);
  if (membersOf(parsed) !== members) {
    const position = describePosition(sent, findRepeatedName(sent) ?? 0);
    throw invalidRequest(`an object in the JSON has two members of the same name (${position})`);
  }
  return { parsed, text, memberEdges };
}

function assertDepth(depth: number): void {
  if (depth > JSON_DEPTH_MAX) {
    throw invalidRequest(`the JSON is nested ${depth} deep; at most ${JSON_DEPTH_MAX}`);
  }
}

/**
 * Refuses JSON that no route could accept before it is parsed, because millions of small tokens
 * would block the event loop for seconds. White space does not count. `sent` may be malformed.
 */
function assertSmallStructure(sent: string): void {
  let weight = 0;
  let open = 0;
  let depth = 0;
  for (let at = 0; at < sent.length && weight <= JSON_STRUCTURE_MAX; at++) {
    const start = at;
    const first = sent[at];
    if (first === '"') {
      for (at++; at < sent.length && sent[at] !== '"'; at++) if (sent[at] === "\\") at++;
    } else if (first === "[" || first === "{") depth = Math.max(depth, ++open);
    else if (first === "]" || first === "}") open--;
    if (sent.charCodeAt(start) > 0x20) weight += Math.min(at + 1 - start, STRING_WEIGHT_MAX);
  }
  if (weight <= JSON_STRUCTURE_MAX) return;
  assertDepth(depth);
  const detail = `the JSON has more than ${JSON_STRUCTURE_MAX} bytes without white space`;
  const facts = { actual: sent.length, limit: JSON_STRUCTURE_MAX };
  throw refused("too_large", `${detail}; split it into smaller requests`, facts);
}

function parse(text: string): JsonTree {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw invalidRequest(`the body is not JSON: ${describeJsonError(text) ?? error}`);
  }
}

/** A number, `true`, `false` or `null`. */
const WORD = /[^\s,\]}]+/y;
const NUMBER = /^-?([0-9]+)(?:\.([0-9]+))?(?:[eE]([+-]?[0-9]+))?$/;
/** A double holds every number of so many digits. */
const SHORT = 15;
/** A double printed with so many significant digits reads back as itself. */
const DOUBLE_DIGITS = 17;

/** Where the word that begins at `start` ends. **Errors**: for a number that no double holds. */
function endOfWord(text: string, start: number): number {
  WORD.lastIndex = start;
  const [word = ""] = WORD.exec(text) ?? [];
  if (word.length > SHORT || /[0-9][eE]/.test(word)) assertFitsDouble(word, text, start);
  return start + word.length - 1;
}

function assertFitsDouble(token: string, text: string, start: number): void {
  const value = Number(token);
  const { digits, exponent } = decimalOf(token);
  const fits =
    exponent < 0
      ? digits.length <= DOUBLE_DIGITS && value !== 0
      : digits === decimalOf(String(value)).digits;
  if (fits) return;
  const quoted = token.length > 40 ? `${token.slice(0, 40)}…` : token;
  const detail = `most programs cannot read the number ${quoted} exactly; send a string`;
  throw invalidRequest(`${detail} (${describePosition(text, start)})`);
}

/** The number as `digits · 10^exponent`, without zeros at either end of the digits. */
function decimalOf(token: string): { readonly digits: string; readonly exponent: number } {
  const [, whole = "", fraction = "", power = "0"] = NUMBER.exec(token) ?? [];
  const padded = whole + fraction;
  let [start, end] = [0, padded.length];
  while (padded[start] === "0") start++;
  while (end > start && padded[end - 1] === "0") end--;
  const exponent = start === end ? 0 : Number(power) + whole.length - end;
  return { digits: padded.slice(start, end), exponent };
}

/** Counts members, and refuses half a surrogate pair, which has no UTF-8. */
function membersOf(parsed: JsonTree): number {
  if (typeof parsed === "string") assertWellFormed(parsed);
  if (typeof parsed !== "object" || parsed === null) return 0;
  let members = 0;
  if (isList(parsed)) {
    for (const item of parsed) members += membersOf(item);
    return members;
  }
  for (const name in parsed) {
    assertWellFormed(name);
    members += 1 + membersOf(parsed[name] ?? null);
  }
  return members;
}

const isList = (tree: JsonTree): tree is readonly JsonTree[] => Array.isArray(tree);

function assertWellFormed(text: string): void {
  if (!text.isWellFormed()) throw invalidRequest("a string in the JSON has half a surrogate pair");
}
