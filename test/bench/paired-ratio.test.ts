import { expect, test } from "bun:test";
import { pairedRatio } from "../../bench/paired-ratio";
import { randomFrom } from "../support/seeded-random";

const { random } = randomFrom(1);

test("noise common to both sides of a pair does not affect the ratio", () => {
  const baselines = Array.from({ length: 24 }, () => 1_000 * (1 + 9 * random()));
  const { high, low, ratio } = pairedRatio(
    baselines.map((rate) => 0.97 * rate),
    baselines,
  );
  for (const bound of [low, ratio, high]) expect(bound).toBeCloseTo(0.97, 9);
});

test("the confidence interval contains the true ratio about 95% of the time", () => {
  const rounds = 400;
  let held = 0;
  for (let round = 0; round < rounds; round++) {
    const noisy = (rate: number) => Array.from({ length: 20 }, () => rate * (0.8 + 0.4 * random()));
    const { high, low } = pairedRatio(noisy(950), noisy(1_000));
    if (low <= 0.95 && 0.95 <= high) held += 1;
  }
  expect(held / rounds).toBeGreaterThan(0.9);
  expect(held / rounds).toBeLessThan(1);
});

test("a confidence interval needs more than one pair", () => {
  expect(() => pairedRatio([1], [1])).toThrow("two pairs");
});
