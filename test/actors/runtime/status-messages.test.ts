import { expect, test } from "bun:test";
import { formatCount, formatList, formatNodes } from "../../../src/actors/runtime/status-messages";

test("formatList joins items with commas and a final 'and'", () => {
  expect([[], [1], [1, 2], [1, 2, 3]].map(formatList)).toEqual([
    "none",
    "1",
    "1 and 2",
    "1, 2 and 3",
  ]);
});

test("formatNodes sorts node ids numerically", () => {
  const formatted = [[], [2], [3, 1], new Set([10, 9, 2])].map(formatNodes);
  expect(formatted).toEqual(["no node", "node 2", "nodes 1 and 3", "nodes 2, 9 and 10"]);
});

test("formatCount uses the singular only for 1", () => {
  expect([0, 1, 2].map((count) => formatCount(count, "entry", "entries"))).toEqual([
    "0 entries",
    "1 entry",
    "2 entries",
  ]);
});
