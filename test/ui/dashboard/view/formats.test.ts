import { expect, test } from "bun:test";
import {
  escapeInvisible,
  escapeKey,
  formatClockTime,
  formatCount,
  formatDuration,
  formatNameList,
  formatRate,
} from "../../../../src/ui/dashboard/view/formats";

test("formats a missing duration as a dash", () => {
  expect([formatDuration(null), formatDuration(0.42)]).toEqual(["–", "0.42 ms"]);
});

test("groups digits, gives small rates a decimal, and shows null as a dash", () => {
  expect([formatCount(12_345), formatCount(0), formatCount(null)]).toEqual(["12,345", "0", "–"]);
  expect([
    formatRate(0),
    formatRate(0.84),
    formatRate(9.96),
    formatRate(1_234.5),
    formatRate(null),
  ]).toEqual(["0", "0.8", "10", "1,235", "–"]);
});

test("formats a time with milliseconds in the given time zone", () => {
  expect(formatClockTime(1_700_000_000_123, "UTC")).toBe("22:13:20.123");
  expect(formatClockTime(1_700_000_000_123, "Asia/Tokyo")).toBe("07:13:20.123");
});

test("control characters and direction marks are escaped, and other text is not", () => {
  expect(escapeInvisible("a\n\u001b\u202e\u200bb")).toBe("a\\n\\u001b\\u202e\\u200bb");
  expect(escapeInvisible("größe/日本 👩‍💻")).toBe("größe/日本 👩‍💻");
});

test("truncates a long list of names and counts the rest", () => {
  expect(formatNameList(["a", "b"])).toBe("a, b");
  expect(formatNameList(["a", "b", "c", "d"], 5_000)).toBe("a, b, c and 4,997 more");
  expect(formatNameList([], 2)).toBe("2 not shown");
});

test("a space is escaped only at either end of a key", () => {
  expect(escapeKey(" a b\t/c\u00a0")).toBe("\\u0020a b\\t/c\\u00a0");
});
