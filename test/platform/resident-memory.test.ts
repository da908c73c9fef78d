/** Reading the resident memory can fail, for example when no file descriptor is free. */
import { expect, spyOn, test } from "bun:test";
import { collectGarbageNear, readResidentBytes } from "../../src/platform/memory";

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
