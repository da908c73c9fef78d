import { expect, test } from "bun:test";
import { duration as logged } from "../../src/actors/runtime/status-messages";
import { describeBadDuration, parseDurationMs } from "../../src/base/durations";
import { formatAge } from "../../src/program/cli/format";
import { formatDuration as onDashboard } from "../../src/ui/dashboard/view/formats";

test("parses fractions, sums, spaces and long unit names", () => {
  const expected = {
    "0s": 0,
    "0.42 ms": 1,
    "1.1s": 1_100,
    "1.5\u00a0s": 1_500,
    "2 min": 120_000,
    "1h": 3_600_000,
    "1h 5m": 3_900_000,
    "1h05m": 3_900_000,
    "1m30s5ms": 90_005,
    "7 days": 604_800_000,
    "999999999m": 59_999_999_940_000,
  };
  for (const [text, ms] of Object.entries(expected)) expect(parseDurationMs(text)).toBe(ms);
});

test("rejects ambiguous, malformed and excessive durations", () => {
  const wrong = ["", "5", "-1s", "1M", "1y", "1,5s", "1e3s", "1.s", "1h30", "1s\n", "9999999d"];
  expect(wrong.filter((text) => parseDurationMs(text) !== null)).toEqual([]);
});

test("every duration that Balsa prints can be typed back", () => {
  for (let ms = 10; ms < 1e12; ms = Math.ceil(ms * 1.37)) {
    for (const print of [formatAge, logged, onDashboard]) {
      expect(Math.abs(parseDurationMs(print(ms)) - ms)).toBeLessThan(ms / 2);
    }
  }
});

test.each(["0", "60"])("suggests a unit for %s", (text) => {
  expect(describeBadDuration(text)).toEndWith(`add a unit, as in ${text}s`);
});
