import { describe, expect, test } from "bun:test";
import { JsonPart, splitJson } from "../../../../src/base/json/parts";
import { RequestError } from "../../../../src/model/errors";
import { parseStrictJson } from "../../../../src/model/strict-json";
import { seededRandom } from "../../../support/seeded-random";

describe("a number", () => {
  const kept = [
    ...["0", "-0", "0.0", "1.0", "1e2", "1E+2", "0.1", "123.456e-7", "1e308", "5e-324", "1e-7"],
    ...["9007199254740991", "9007199254740992", "-9007199254740991", "1e22"],
    // Zeros do not count as significant digits.
    ...["100000000000000000000", "1.00000000000000000000", "0.000000000000000000001"],
    // A double as C prints it, with 17 digits.
    ...["0.10000000000000001", "3.1415926535897931", "1.7976931348623157e308"],
    ...["0e99999999999"],
  ];
  for (const number of kept) {
    test(`${number} is kept`, () => {
      const { parsed, text } = parseStrictJson(` [ ${number} ] `);
      expect([parsed, text]).toEqual([[+number], `[${number}]`]);
    });
  }
  const lost = [
    ...["1e400", "-1e400", "1e309", "1e-400", "9007199254740993", "12345678901234567890"],
    ...["0.1234567890123456789", "1.0000000000000000001", "123456789012345678e-1", "1e99999999999"],
  ];
  for (const number of lost) {
    test(`${number} is refused`, () => expect(() => parseStrictJson(number)).toThrow(RequestError));
  }
  test("inside a string is not checked", () => {
    const text = '["1e400","\\\\","1e400\\"",""]';
    expect(parseStrictJson(text)).toMatchObject({ parsed: ["1e400", "\\", '1e400"', ""], text });
  });
});

describe("members", () => {
  test("of the same name are accepted in different objects, and refused in one", () => {
    expect(parseStrictJson('[{"a":{"a":1}},{"a":":"}]').parsed).toEqual([
      { a: { a: 1 } },
      { a: ":" },
    ]);
    expect(() => parseStrictJson('{"a":1,"\\u0061":2}')).toThrow("two members of the same name");
    expect(() => parseStrictJson('{"__proto__":1,"__proto__":2}')).toThrow("two members");
  });
});

test("JSON keeps its source text, except for whitespace between tokens", () => {
  const { random, below } = seededRandom("strict JSON");
  const text = () =>
    Array.from({ length: below(6) }, () => 'a"\\\n{}[]:,1é🌲 '.charAt(below(13)))
      .join("")
      .toWellFormed();
  const leaf = () => [text(), random() * 10 ** (below(40) - 20), below(1e15), null, true][below(5)];
  const tree = (depth: number): unknown => {
    if (depth === 0 || below(3) === 0) return leaf();
    const parts = Array.from({ length: below(5) }, () => tree(depth - 1));
    return below(2) === 0 ? parts : Object.fromEntries(parts.map((part) => [text(), part]));
  };
  const expectParts = (part, value) => {
    expect(part.text).toBe(JSON.stringify(value));
    if (typeof value !== "object" || value === null) return expect(() => part.at(0)).toThrow();
    const items = Object.values(value);
    expect(splitJson(part.text)).toEqual(items.map((item) => JSON.stringify(item)));
    for (const [at, item] of items.entries()) expectParts(part.at(at), item);
  };
  for (let round = 0; round < 2_000; round++) {
    const value = tree(5);
    const spaced = JSON.stringify(value, null, below(3));
    const json = parseStrictJson(spaced, 0, 1 + below(5));
    expect(json.parsed).toEqual(value);
    expectParts(new JsonPart(json), value);
  }
});
