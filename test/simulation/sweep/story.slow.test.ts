/**
 * The simulator judges the stories of incident reports. `STORY_SEEDS=100-299` plays other seeds,
 * and prints the share of incidents whose cause is named.
 */
import { afterAll, expect, test } from "bun:test";
import { Conditions } from "../../../src/observe/conditions";
import { Journal } from "../../../src/observe/journal";
import { Recorder } from "../../../src/observe/recorder";
import { replace } from "../../checker/mutants/mutant";
import { playIncidents } from "../../ui/report/seeded-incidents";

const [first, last] = process.env.STORY_SEEDS?.split("-").map(Number) ?? [];
const FIXED_SEEDS = [6, 10, 19, 31, 34, 37, 52, 55, 66, 5001, 5175];
const seeds = first ? Array.from({ length: last - first + 1 }, (_, at) => first + at) : FIXED_SEEDS;
const total = { incidents: 0, named: 0 };

test.each(seeds)("the story is true (seed %d)", (seed) => {
  const { incidents, named, problems } = playIncidents(seed);
  total.incidents += incidents;
  total.named += named;
  expect(problems).toEqual([]);
  expect(named).toBeGreaterThan(0);
});

afterAll(() => {
  if (first) console.log(`${total.named} of ${total.incidents} incidents have a named cause`);
});

type Method = (...args: unknown[]) => unknown;

const MUTANTS = [
  {
    bug: "the sign of life is not renewed",
    seed: 32,
    caughtAs: "not injected",
    patch() {
      const signed = new WeakSet<object>();
      return replace<Method>(
        Journal.prototype,
        "sample",
        (sample) =>
          function (...args) {
            if (!signed.has(this)) sample.apply(this, args);
            signed.add(this);
          },
      );
    },
  },
  {
    bug: "a shutdown is not recorded",
    seed: 2,
    caughtAs: "was killed",
    patch: () => replace<Method>(Recorder.prototype, "end", () => () => {}),
  },
  {
    bug: "a pause is not recorded",
    seed: 1,
    caughtAs: "is covered only until",
    patch: () => replace<Method>(Conditions.prototype, "onClockAnomaly", () => () => {}),
  },
];

test.each(MUTANTS)("the checker notices that $bug", ({ caughtAs, patch, seed }) => {
  const restore = patch();
  try {
    expect(playIncidents(seed).problems.join("\n")).toContain(caughtAs);
  } finally {
    restore();
  }
});
