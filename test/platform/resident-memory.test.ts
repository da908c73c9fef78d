/** Reading the resident memory can fail, for example when no file descriptor is free. */
import { expect, spyOn, test } from "bun:test";
import {
  collectGarbageNear,
  createLoadingCheck,
  readResidentBytes,
} from "../../src/platform/memory";

test("the memory check survives a failed reading, and runs again", () => {
  expect(readResidentBytes()).toBeGreaterThan(0);
  const rss = spyOn(process.memoryUsage, "rss").mockImplementation(() => {
    throw new Error("Failed to get memory usage");
  });
  const timers = spyOn(globalThis, "setTimeout").mockImplementation(() => ({ unref() {} }));
  try {
    expect(readResidentBytes()).toBeNull();
    collectGarbageNear(256 * 1024 * 1024);
    expect(timers).toHaveBeenCalledTimes(1);
  } finally {
    rss.mockRestore();
    timers.mockRestore();
  }
});

test("loading warns once, and only near the limit", () => {
  using rss = spyOn(process.memoryUsage, "rss");
  using now = spyOn(performance, "now");
  const warnings = [];
  const check = createLoadingCheck((message) => warnings.push(message), 100 * 2 ** 20);
  for (const [step, mebibytes] of [10, 79, 81, 95].entries()) {
    rss.mockReturnValue(mebibytes * 2 ** 20);
    now.mockReturnValue(10 * step);
    check();
  }
  expect(warnings).toEqual([expect.stringContaining("81 MiB of its limit of 100 MiB")]);
});
