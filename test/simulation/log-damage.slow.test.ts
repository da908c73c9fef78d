/** Damage to the logs of a majority costs only what was damaged. */
import { expect, test } from "bun:test";
import { coveredDamage, playLostMajority } from "../checker/log-damage";
import { playScript } from "../checker/mutants/script";

const SEEDS = ["1", "2", "3"];

test.each(SEEDS)("damage that a snapshot covers stops no node (seed %s)", (seed) => {
  expect(() => playScript(coveredDamage, seed, {})).not.toThrow();
});

test.each(SEEDS)("a recovery keeps the log up to its first damage (seed %s)", (seed) => {
  expect(() => playLostMajority(seed, true)).not.toThrow();
});

test("revisions keep rising across recoveries", () => {
  expect(() => playLostMajority("1", false)).not.toThrow();
});
