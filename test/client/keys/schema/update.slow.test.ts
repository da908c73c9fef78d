/** The slow cases of `update.test.ts`. */
import { expect, test } from "bun:test";
import { seededRandom } from "../../../support/seeded-random";
import { LIBRARY_NAMES, tryEdit } from "./edits";

test.each(LIBRARY_NAMES)("generated edits with %s store no wrong value", async (library) => {
  const random = seededRandom();
  const counts = { right: 0, refused: 0 };
  for (let round = 0; round < 200; round++) {
    const { label, outcome } = await tryEdit(random, library);
    expect(outcome, label).not.toBe("wrong");
    counts[outcome]++;
  }
  expect(counts.right).toBeGreaterThan(90);
});
