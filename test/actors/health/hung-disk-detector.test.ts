/** Which unsynced entries make a disk count as hung. */
import { expect, test } from "bun:test";
import { HungDiskDetector } from "../../../src/actors/health/hung-disk-detector";
import { defaultProgressLimits as limits } from "../../../src/actors/health/progress-monitor";

test.each([
  ["is hung if a majority has committed them", 8, ["disk.hung"]],
  ["is not hung if no majority has stored them either", 7, []],
])("a disk that does not sync its entries %s", (_, commitIndex, expected) => {
  const events = [];
  const context = { commitIndex, durableIndex: 7, log: { lastIndex: 9 }, isDiskHung: false };
  const detector = new HungDiskDetector({
    raft: { context, step: ({ type }) => events.push(type) },
    limits,
    log: { isFull: false },
    logger: () => {},
  });
  for (let ms = 0; ms <= limits.leaderStallMsMax; ms += limits.progressCheckMs) {
    expect(events).toEqual([]);
    detector.check({ isCommitting: true });
  }
  expect(events).toEqual(expected);
});
