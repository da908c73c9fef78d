import { expect, test } from "bun:test";
import { RevisionAges } from "../../../src/client/keys/revision-ages";

test("the bound is never below a revision's age, and at most a quarter above it", () => {
  let nowMs = 0;
  const ages = new RevisionAges({ nowMs: () => nowMs, wallMs: () => nowMs });
  for (let revision = 1; revision <= 10_000; revision++) {
    nowMs = revision * 100;
    ages.record(revision, ages.now());
  }
  for (let revision = 1; revision <= 10_000; revision++) {
    const ageMs = nowMs - revision * 100;
    expect(ages.ageMsMax(revision)).toBeWithin(ageMs, ageMs * 1.25 + 1);
  }
  expect(ages.ageMsMax(0)).toBe(Infinity);
  expect(ages.writes.length).toBeLessThan(100);
});

test("an age includes the time for which the machine slept", () => {
  let wallMs = 0;
  const ages = new RevisionAges({ nowMs: () => 0, wallMs: () => wallMs });
  ages.record(1, ages.now());
  wallMs = 5_000;
  expect(ages.ageMsMax(1)).toBe(5_000);
});
