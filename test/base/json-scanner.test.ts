/** Compares the scanner with the runtime's parser. */
import { expect, test } from "bun:test";
import { scanJson } from "../../src/base/json/scanner";
import { parseStrictJson } from "../../src/model/strict-json";
import { randomFrom, seededRandom } from "../support/seeded-random";
import { damage, generateDocument } from "./json-documents";

const STRINGS = /"(?:[^"\\]|\\.)*"/gs;

function isWellFormed(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const membersOf = (value: unknown): number =>
  typeof value !== "object" || value === null
    ? 0
    : Object.values(value).reduce(
        (sum, part) => sum + membersOf(part),
        Array.isArray(value) ? 0 : Object.keys(value).length,
      );

/** What the scanner must find in well-formed JSON. */
const reference = (text: string) => ({
  text: text.replace(new RegExp(`(${STRINGS.source})|\\s+`, "gs"), "$1"),
  hasRepeatedName: text.replace(STRINGS, "").split(":").length - 1 > membersOf(JSON.parse(text)),
  isUnicode: (text.match(STRINGS) ?? []).every((string) => JSON.parse(string).isWellFormed()),
});

function outcomeOf(parse: () => { text: string }): string {
  try {
    return parse().text;
  } catch (error) {
    return String(error);
  }
}

test("agrees with JSON.parse on generated and damaged documents", () => {
  const random = seededRandom("JSON");
  const counts = { malformed: 0, repeated: 0, accepted: 0 };
  for (let round = 0; round < 4_000; round++) {
    const whole = generateDocument(random);
    const text = round % 2 === 0 ? whole : damage(random, whole);
    const scan = scanJson(text, 2, false);
    expect([text, scan.error === null]).toEqual([text, isWellFormed(text)]);
    const outcome = outcomeOf(() => parseStrictJson(text));
    for (const verbatim of ["whole", "values"] as const) {
      expect(outcomeOf(() => parseStrictJson(text, 0, 1, verbatim))).toBe(outcome);
    }
    if (scan.error !== null) {
      expect(outcome).toContain("the body is not JSON: line ");
      counts.malformed++;
      continue;
    }
    const hasRepeatedName = scan.repeatedNameOffset !== null;
    const isUnicode = !scan.hasLoneSurrogate && text.isWellFormed();
    expect({ text: scan.text, hasRepeatedName, isUnicode }).toEqual(reference(text));
    counts[hasRepeatedName ? "repeated" : "accepted"]++;
  }
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(300);
});

test("tells names with equal hashes apart, and reports the first repetition", () => {
  // Among this many random names, some share a hash of 32 bits.
  const random = randomFrom(1);
  const names = Array.from({ length: 200_000 }, (_, at) => `"${random.below(1e9)}.${at}":0`);
  expect(scanJson(`{${names.join()}}`, 0, false).repeatedNameOffset).toBeNull();
  expect(scanJson('{"a":1,"a":{"b":1,"b":2}}', 0, false).repeatedNameOffset).toBe(7);
});

test.each(["\\x", "\\u12", "\n"])("finds %j in a long string after well-formed ones", (damaged) => {
  const long = (end: string) => `"${"x".repeat(40)}${end}"`;
  const wellFormed = ["", "\\\\x", "\\ud83d\\ude00", ""].map(long).join(",\n");
  expect(scanJson(`[${wellFormed}]`, 0, false).error).toBeNull();
  const { error } = scanJson(`[${wellFormed},${long(damaged)}]`, 0, false);
  expect(error.offset).toBeGreaterThan(wellFormed.length + 40);
});
