/** Rounding must not turn a bound into a false statement. */
import { expect, test } from "bun:test";
import { between, formatMoment, formatUpperBound } from "../../../src/ui/report/story/moments";

test("rounds an upper bound up, unless it is a whole second", () => {
  expect(formatUpperBound(43_462)).toBe("00:00:44");
  expect(formatUpperBound(43_000)).toBe("00:00:43");
});

test("a printed range contains the whole range of the records", () => {
  expect(formatMoment(between(31_900, 34_700))).toBe("between 00:00:31 and 00:00:35");
});
