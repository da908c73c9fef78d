/** Seeded JSON documents in every spelling that the grammar allows, whole and damaged. */
import type { SeededRandom } from "../support/seeded-random";

const WHITE_SPACE = ["", "", "", "", " ", "\n  ", "\t", "\r\n"];
const NUMBERS = [
  ...["0", "-0", "7", "-12", "1.0", "0.5", "1e2", "1E+2", "2.5e-7", "0.30000000000000004"],
  ...["123456789012345", "9007199254740992", "-122.41941550000001", "0.000000001234"],
];
const CHARACTERS = [
  ...["a", "b", "value", " ", ":", ",", "{", "]", "é", "語", "😀", "\u007f", "x".repeat(50)],
  ...['\\"', "\\\\", "\\/", "\\b", "\\f", "\\n", "\\r", "\\t", "\\u0061", "\\u00E9", "\\u0000"],
  "\\ud83d\\uDE00",
];
/** Several of these spell the same name. */
const NAMES = [
  '"a"',
  '"\\u0061"',
  '"/"',
  '"\\/"',
  '"😀"',
  '"\\ud83d\\ude00"',
  '"value"',
  '"result"',
];
const DAMAGE = [
  ...['"', "\\", ",", ":", "{", "}", "[", "]", "0", "9", "-", "+", ".", "e", "u", "t", " ", "\n"],
  ...["\0", "\u00a0", "\ufeff", "\ud800", "\\ud800", "\\udc00", "null", "1".repeat(20), ""],
];

export function generateDocument(random: SeededRandom, levels = 4): string {
  const { pick } = random;
  const padded = (text: string) => pick(WHITE_SPACE) + text + pick(WHITE_SPACE);
  const times = (count: number, make: () => string) => Array.from({ length: count }, make);
  const string = () => `"${times(random.below(6), () => pick(CHARACTERS)).join("")}"`;
  const isWide = random.below(12) === 0;
  const count = random.below(isWide ? 80 : 5);
  const inner = () => generateDocument(random, isWide ? 0 : levels - 1);
  const name = () => (isWide ? `"n${random.below(4_000)}"` : pick([...NAMES, string(), string()]));
  switch (random.below(levels > 0 ? 8 : 3)) {
    case 0:
      return padded(string());
    case 1:
      return padded(pick(NUMBERS));
    case 2:
      return padded(pick(["true", "false", "null"]));
    case 3:
    case 4:
      return padded(`[${padded(times(count, inner).join())}]`);
    default:
      return padded(`{${padded(times(count, () => `${padded(name())}:${inner()}`).join())}}`);
  }
}

/** Inserts, replaces or removes characters at one position, or cuts the text there. */
export function damage(random: SeededRandom, text: string): string {
  const at = random.below(text.length + 1);
  const rest = random.below(10) === 0 ? "" : text.slice(at + random.below(3));
  return text.slice(0, at) + random.pick(DAMAGE) + rest;
}
