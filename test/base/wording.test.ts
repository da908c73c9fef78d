import { expect, test } from "bun:test";
import { duration, truncate } from "../../src/base/wording";

test("truncates text to the given length", () => {
  expect([truncate("balsa", 5), truncate("balsam", 5)]).toEqual(["balsa", "bals…"]);
});

test("truncating within a surrogate pair leaves well-formed text", () => {
  expect(truncate("a😀bc", 3).isWellFormed()).toBe(true);
});

test.each([
  [0, "0 ms"],
  [0.423, "0.42 ms"],
  [0.999, "1 ms"],
  [9.94, "9.9 ms"],
  [9.96, "10 ms"],
  [999.4, "999 ms"],
  [999.6, "1 s"],
  [1_240, "1.2 s"],
  [9_960, "10 s"],
  [119_000, "119 s"],
  [120_000, "2 min"],
  [3_600_000, "60 min"],
  [7_199_000, "2 h"],
  [99 * 3_600_000, "99 h"],
  [30 * 86_400_000, "30 d"],
])("formats a duration of %d ms as %s", (ms, text) => {
  expect(duration(ms)).toBe(text);
});
