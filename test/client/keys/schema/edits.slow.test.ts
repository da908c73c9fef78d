import { expect, test } from "bun:test";
import { seededRandom } from "../../../support/seeded-random";
import { LIBRARY_NAMES, tryEdit } from "./edits";

test("10,000 generated edits store no wrong value", async () => {
  const random = seededRandom();
  let right = 0;
  for (let round = 0; round < 10_000; round++) {
    const { label, outcome } = await tryEdit(random, random.pick(LIBRARY_NAMES));
    expect(outcome, label).not.toBe("wrong");
    if (outcome === "right") right++;
  }
  expect(right).toBeGreaterThan(5_000);
}, 120_000);
