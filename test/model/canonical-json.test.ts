import { expect, test } from "bun:test";
import { runToEnd } from "../../src/base/sliced";
import { canonicalJson } from "../../src/model/canonical-json";
import { JSON_DEPTH_MAX } from "../../src/model/limits";

const canonical = (text: string) => runToEnd(canonicalJson(text));
const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);

test.each([
  ['{ "b" : 1.0,\n"a":"\\u00e9\\/" }', '{"a":"é/","b":1}'],
  ["[1e2, -0.0, 0.10000000000000001, true, null, [], {}]", "[100,0,0.1,true,null,[],{}]"],
  ['{"__proto__":{"\\u0062":[2,1],"a":"\\ud83d\\ude00"}}', '{"__proto__":{"a":"😀","b":[2,1]}}'],
  [' "\\\\" ', '"\\\\"'],
  [nested(JSON_DEPTH_MAX), nested(JSON_DEPTH_MAX)],
])("respells %.60s", (text, expected) => expect(canonical(text)).toBe(expected));

test("rejects what the API would not store", () => {
  const texts = [
    ...["", "01", "1.", "+1", "1 2", "tru", "truex", '"a', '"\\x"', '"\n"', "\uFEFF1", "[1,]"],
    ...["[,1]", "[1 2]", "[1}", "{1:2}", '{"a"}', '{"a":1,}', "[", "9007199254740993", "1e999"],
    nested(JSON_DEPTH_MAX + 1),
  ];
  expect(texts.filter((text) => canonical(text) !== null)).toEqual([]);
});

test.each([
  ["objects", `[${Array(20_000).fill('{"a":[]}')}]`],
  ["members", `{${Array.from({ length: 20_000 }, (_, at) => `"${-at}":0`)}}`],
])("many %s are parsed in short steps", (_, text) => {
  const steps = [...canonicalJson(text)];
  expect(Math.max(...steps)).toBeLessThanOrEqual(512);
  expect(steps.reduce((sum, units) => sum + units)).toBeGreaterThan(text.length / 10);
});
