import { expect, test } from "bun:test";
import {
  escapeInvisible,
  escapeKey,
  formatBytes,
  formatClockTime,
  formatCount,
  formatDuration,
  formatNameList,
  formatRate,
} from "../../../../src/ui/dashboard/view/formats";

test("formats durations with about two significant digits in a suitable unit", () => {
  const cases: readonly (readonly [ms: number | null, text: string])[] = [
    [null, "–"],
    [0, "0.00 ms"],
    [0.42, "0.42 ms"],
    [0.999, "1.0 ms"],
    [9.94, "9.9 ms"],
    [9.96, "10 ms"],
    [999.4, "999 ms"],
    [999.6, "1.0 s"],
    [9_960, "10 s"],
    [59_400, "59 s"],
    [59_600, "1 min"],
    [3_600_000, "1 h"],
    [86_400_000, "1 d"],
  ];
  for (const [ms, text] of cases) expect(formatDuration(ms)).toBe(text);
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

test("formats byte sizes in the largest unit that fits", () => {
  const cases = [0, 1_023, 1_024, 1_536, 120 * 1_024, 3 * 1_024 ** 3];
  expect(cases.map(formatBytes)).toEqual([
    "0 B",
    "1023 B",
    "1.0 KiB",
    "1.5 KiB",
    "120 KiB",
    "3.0 GiB",
  ]);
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
