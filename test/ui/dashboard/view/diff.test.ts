import { expect, test } from "bun:test";
import { collapseUnchanged, diffLines, valueLines } from "../../../../src/ui/dashboard/view/diff";

const MARKS = { same: "", removed: "-", added: "+", skipped: "" };
const render = (lines) => lines.map(({ kind, text }) => MARKS[kind] + text).join(" ");

test.each([
  ["abcd", "axcyd", "a -b +x c +y d"],
  ["aa", "aaa", "a a +a"],
  ["ab", "", "-a -b"],
  ["abc", "bca", "-a b c +a"],
])("compares %p with %p", (from, to, expected) => {
  expect(render(diffLines([...from], [...to]))).toBe(expected);
});

test("collapses lines that are far from a change", () => {
  const lines = diffLines([..."abcdefghijk"], [..."abcdeXghijk"]);
  expect(render(collapseUnchanged(lines))).toBe("… c d e -f +X g h i …");
});

test("shows a region that is too large to align as removed and added", () => {
  const from = Array.from({ length: 2_000 }, (_, at) => `${at}`);
  const kinds = diffLines(from, from.toReversed()).map(({ kind }) => kind);
  expect([kinds.lastIndexOf("removed"), kinds.length]).toEqual([1_999, 4_000]);
});

test("JSON is compared member by member", () => {
  expect(valueLines({ value: { a: 1, b: 2 } })).toEqual(["{", '  "a": 1,', '  "b": 2', "}"]);
});
