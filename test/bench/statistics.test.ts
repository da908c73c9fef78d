/** The arithmetic that every figure rests on. */
import { describe, expect, test } from "bun:test";
import { median, quantile } from "../../bench/statistics";

describe("quantiles", () => {
  test("are interpolated and independent of input order", () => {
    expect(median([3, 1, 2])).toBe(2);
    expect(median([4, 1, 2, 3])).toBe(2.5);
    expect(quantile([10, 20], 0.9)).toBeCloseTo(19);
    expect(quantile([5, 7, 6], 1)).toBe(7);
    expect(quantile([5], 0.1)).toBe(5);
  });
  test("throw on empty input", () => expect(() => median([])).toThrow("at least one value"));
});
