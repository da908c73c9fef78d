/** Every threshold of the memory quota, at its exact value. The quota is 100,000 bytes. */
import { describe, expect, test } from "bun:test";
import { MemoryQuota } from "../../src/actors/writes/memory-quota";
import { encodeCommand } from "../../src/codec/commands";
import { noLeader, RequestError } from "../../src/model/errors";
import { RESULT_BYTES } from "../../src/store/kv/holdings";
import { setCommand } from "../store/kv/applied-log";
import { FakeClock } from "../support/fake-clock";
import { recordingLogger } from "../support/recording-logger";

const QUOTA = 100_000;

/** What a write adds in total and to the data, and how its idempotency key was used before. */
type Write = readonly [totalBytes: number, dataBytes: number, keyUse?: string];

function leading(memory = {}, history = {}) {
  const clock = new FakeClock();
  const { logger, take } = recordingLogger();
  const memoryUsage = { dataBytes: 0, historyBytes: 0, resultBytes: 0, ...memory };
  const projection = {
    ...{ memoryUsage, historyBytes: memoryUsage.historyBytes, appliedIndex: 0 },
    ...{ compactedRevision: 1, revision: 2, ...history },
    estimateGrowth: ({ key }, scope: string) => Number(key.split(",")[scope === "total" ? 0 : 1]),
    classifyKey: (keyUse: string) => keyUse,
  };
  const log = { lastIndex: 0, bytesThrough: 0, sizeMarks: [] };
  const configuration = { voters: [{ id: 1 }, { id: 2 }] };
  const host = { configuration, context: { id: 1, currentTerm: 1, log } };
  const reads = [];
  const limits = { quotaBytes: QUOTA, quotaCheckMs: 1000, retryDelayMs: 20 };
  const parts = { clock, host, limits, logger, projection };
  const quota = new MemoryQuota({ ...parts, reads: { submit: (read) => reads.push(read) } });
  /** Checks one batch, appends what it accepts, and returns the decisions. */
  const decide = (writes: readonly Write[], isConfirmed = false) => {
    const check = quota.beginBatch();
    const decisions = writes.map(([total, data, idempotencyKey]) => {
      const bytes = encodeCommand(setCommand(`${total},${data}`, "", { idempotencyKey }));
      const decision = check(bytes, isConfirmed);
      return decision instanceof RequestError ? "reject" : decision;
    });
    log.lastIndex += decisions.filter((decision) => decision === "accept").length;
    return decisions.join(" ");
  };
  return { ...parts, decide, log, memoryUsage, quota, reads, take };
}

test.each([
  [74_999, "ok", false],
  [75_000, "ok", true],
  [79_999, "ok", true],
  [80_000, "warning", true],
  [89_999, "warning", true],
  [90_001, "full", true],
])("with %d bytes of data the state is %s", (dataBytes, state, evicts) => {
  const { quota } = leading({ dataBytes });
  expect([quota.status().state, quota.shouldEvictResults]).toEqual([state, evicts]);
  expect(quota.historyBytesMax).toBe(Math.max(2500, 90_000 - dataBytes));
});

test("each change of the state is logged once, with the first of the smallest voters", () => {
  const { clock, memoryUsage, quota, take } = leading();
  quota.onPeerHello({ nodeId: 2, quotaBytes: QUOTA });
  quota.start();
  for (const dataBytes of [0, 80_000, 0]) {
    memoryUsage.dataBytes = dataBytes;
    clock.advance(2000);
  }
  expect(take()).toEqual([
    "warn: the data uses 80 % of the memory quota (78.1 KiB of 97.7 KiB on node 1): " +
      "delete keys or give the nodes more memory",
    "info: the data uses 0 % of the memory quota (0 bytes of 97.7 KiB on node 1)",
  ]);
});

describe("a write", () => {
  test.each([
    ["that adds data", 94_000, {}, [1000, 1000]],
    ["that adds data and a result", 94_000, {}, [600, 600, "new"]],
    ["that replaces a result", 94_000, {}, [1000, 1000, "replaces"]],
    ["that overwrites", QUOTA - RESULT_BYTES, {}, [1000, 0, "new"]],
    ["that deletes", 125_000 - RESULT_BYTES, { resultBytes: QUOTA }, [0, 0, "new"]],
  ])("%s fits exactly", (_, dataBytes, memory, write) => {
    expect(leading({ ...memory, dataBytes }).decide([write])).toBe("accept");
    const { decide } = leading({ ...memory, dataBytes: dataBytes + 1 });
    expect(decide([write])).toBe(write.length === 2 ? "reject" : "confirm");
    expect(decide([write], true)).toBe("reject");
  });

  test("far above the quota fits only if it adds nothing, or is one of a few deletes", () => {
    const above = (resultBytes: number) => leading({ dataBytes: 2 * QUOTA, resultBytes }).decide;
    expect(
      above(QUOTA)([
        [0, 0],
        [9, 9, "known"],
        [1000, 0],
      ]),
    ).toBe("accept accept accept");
    expect(above(25_000 - RESULT_BYTES)([[0, 0, "new"]])).toBe("accept");
    expect(above(25_001 - RESULT_BYTES)([[0, 0, "new"]])).toBe("confirm");
  });

  test("waits for the writes in flight until they are applied or were declined", () => {
    for (const end of ["applied", "declined"]) {
      const { decide, log, projection } = leading({ dataBytes: 94_000 });
      expect(
        decide([
          [300, 300],
          [300, 300],
        ]),
      ).toBe("accept accept");
      expect(decide([[401, 401]])).toBe("wait");
      expect(
        decide([
          [400, 400],
          [1, 1],
        ]),
      ).toBe("accept wait");
      projection.appliedIndex = 1;
      expect(decide([[1, 1]])).toBe("wait");
      if (end === "applied") projection.appliedIndex = 2;
      else log.lastIndex = 2;
      const free = end === "applied" ? 600 : 400;
      expect([decide([[free + 1, free + 1]]), decide([[free, free]])]).toEqual(["wait", "accept"]);
    }
  });

  test("waits for the entries of an earlier leader", () => {
    const { decide, host, log, projection } = leading({ dataBytes: 94_000 });
    decide([]);
    host.context.currentTerm++;
    Object.assign(log, { lastIndex: 1, bytesThrough: 100 });
    expect([decide([[401, 401]]), decide([[400, 400]])]).toEqual(["wait", "accept"]);
    projection.appliedIndex = 2;
    expect(decide([[1000, 1000]])).toBe("accept");
  });

  test("waits for a compaction, and then only deletes overtake it", () => {
    const memory = { dataBytes: 50_000, historyBytes: 40_001 };
    expect(leading(memory).decide([[9999, 0]])).toBe("accept");
    const batch = [
      [10_000, 0],
      [1, 1],
      [0, 0, "new"],
      [0, 0],
    ];
    expect(leading(memory).decide(batch)).toBe("wait wait accept accept");
  });

  test.each([
    ["accept", 40_000, {}],
    ["accept", 40_001, { compactedRevision: 2 }],
    ["wait", 40_001, { compactedRevision: 2, hasHistoryToFree: true }],
  ])("above the ceiling gets %s with %d bytes of history and %j", (decision, bytes, history) => {
    const { decide } = leading({ dataBytes: 50_000, historyBytes: bytes }, history);
    expect(
      decide([
        [20_000, 0],
        [1, 0],
      ]),
    ).toBe(`${decision} wait`);
  });
});

test.each([
  ["the log is applied", true, ({ projection }) => projection.appliedIndex++],
  ["the term changes", false, ({ host }) => host.context.currentTerm++],
  ["the time is up", false, ({ clock }) => clock.advance(80)],
  ["a read fails", false, () => noLeader("lost")],
])("catching up repeats its read until %s", (_, isCaughtUp, change) => {
  const world = leading();
  const { clock, log, quota, reads } = world;
  const ends: boolean[] = [];
  log.lastIndex = 1;
  quota.catchUp(100, (end) => ends.push(end));
  reads.pop().settle(0);
  clock.advance(20);
  expect([ends, reads.map(({ timeoutMs }) => timeoutMs)]).toEqual([[], [80]]);
  reads.pop().settle(change(world));
  expect([ends, clock.pending]).toEqual([[isCaughtUp], 0]);
});
