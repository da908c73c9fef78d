/** The slow cases of `recovered.test.ts`. */
import { expect, test } from "bun:test";
import { playRecovery } from "../checker/recovery";

test.each([
  ["names", true],
  ["IDs", false],
])("the two sides of a recovery stay apart and report each other (%s)", (_, isNamed) => {
  expect(() => playRecovery("3", isNamed)).not.toThrow();
});
