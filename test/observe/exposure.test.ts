import { expect, test } from "bun:test";
import { describeExposure } from "../../src/observe/why/exposure";

test("warns only about reachable client ports without TLS or authentication", () => {
  const open = { isReachable: true, hasTls: false };
  expect(describeExposure(open, false)).toContain("without TLS and accounts:");
  expect(describeExposure(open, true)).toContain("without TLS:");
  expect(describeExposure({ ...open, hasTls: true }, false)).toContain("without accounts:");
  expect(describeExposure({ ...open, hasTls: true }, true)).toBeNull();
  expect(describeExposure({ ...open, isReachable: false }, false)).toBeNull();
});
