/** Tests of the comparison behind `npm run simulate -- --compare-native`. They compile nothing. */
import { expect, test } from "bun:test";
import { compareResults } from "../../scripts/simulate/compare-native";
import { runSeeds, type SeedRange, type SeedResults } from "../../scripts/simulate/search";
import type { SeedResult } from "../../scripts/simulate/worker";

const RANGE: SeedRange = { from: 7, seeds: 2, mutant: undefined };
const FIRST: SeedResult = {
  seed: 7,
  violation: null,
  atMs: 1000,
  events: 50,
  done: { write: 3 },
  marks: [],
  ends: { ok: 3 },
  exemptions: [],
  hash: "aa",
  resultsHash: "bb",
};
const violation = { invariant: "election safety", detail: "two leaders" };

const withSecond = (changes: Partial<SeedResult>): SeedResults => ({
  results: [FIRST, { ...FIRST, seed: 8, ...changes }],
  isComplete: true,
});
const compare = (native: SeedResults, source = withSecond({})) =>
  compareResults(RANGE, source, native, "./native");

test("equal runs pass", () => {
  expect(compare(withSecond({}))).toEqual({
    isPassed: true,
    text: expect.stringMatching(/^2 of 2/),
  });
});

test.each([{ hash: "ab" }, { resultsHash: "bc" }, { ends: { ok: 2 } }, { violation }])(
  "a difference fails, with a command that replays it: %j",
  (changes) => {
    const { isPassed, text } = compare(withSecond(changes));
    expect(isPassed).toBe(false);
    expect(text).toStartWith(`seed 8: ${Object.keys(changes)}: `);
    expect(text).toContain("<(./native --seed 8)\n1 of 2");
  },
);

test("a violation in both runtimes fails", () => {
  const { isPassed, text } = compare(withSecond({ violation }), withSecond({ violation }));
  expect([isPassed, text]).toEqual([false, expect.stringContaining("seed 8: both violate")]);
});

test("a crash fails, even in both runtimes or after the last result", async () => {
  const crashed = await runSeeds(["sh", "-c", "kill -9 $$"], RANGE);
  expect(compare(crashed).text).toStartWith("seed 7: no native result\n  replay: ");
  expect(compare(crashed, crashed).isPassed).toBe(false);
  expect(compare({ ...withSecond({}), isComplete: false }).isPassed).toBe(false);
});
