/** Every threshold of the memory quota, at its exact value. The quota is 100,000 bytes. */
import { describe, expect, test } from "bun:test";
import { MemoryQuota } from "../../../src/actors/writes/memory-quota";
import { RequestError } from "../../../src/model/errors";
import { LEASE_BYTES, RESULT_BYTES, SESSION_BYTES } from "../../../src/store/kv/holdings";
import { FakeClock } from "../../support/fake-clock";
import { recordingLogger } from "../../support/recording-logger";

const QUOTA = 100_000;

/**
 * What a write adds in total and to the data, and whether its result is new or replaces one. A
 * write that adds nothing is a delete.
 */
type Write = readonly [totalBytes: number, dataBytes: number, result?: "new" | "replaces"];

const NOTHING = { leases: 0, sessions: 0, results: 0, resultBytes: 0 };
const GRANT = { op: "grant", idempotencyKey: null };
const OPEN = { op: "openSession", idempotencyKey: null };
const DELETE = { op: "delete", idempotencyKey: "new", isPresent: true };

const toCommand = ([total, data, result]: Write) => ({
  ...{ op: total === 0 ? "delete" : "set", total, data },
  idempotencyKey: result ?? null,
});

function leading(memory = {}, history = {}, held = {}) {
  const clock = new FakeClock();
  const { logger, take } = recordingLogger();
  const memoryUsage = { dataBytes: 0, historyBytes: 0, resultBytes: 0, ...memory };
  const holding = { ...NOTHING, resultBytes: memoryUsage.resultBytes, ...held };
  const projection = {
    ...{ memoryUsage, historyBytes: memoryUsage.historyBytes, appliedIndex: 0 },
    ...{ compactedRevision: 1, revision: 2, ...history },
    estimateGrowth: (command, scope: string) => command[scope] ?? 0,
    estimateHoldingGrowth: ({ idempotencyKey, op }) =>
      ({ grant: LEASE_BYTES, openSession: SESSION_BYTES })[op] ??
      (idempotencyKey === "new" ? RESULT_BYTES : 0),
    mayFreeData: ({ isPresent = false }) => isPresent,
    findDrainStep: ({ step = null }) => step,
    appliedTerm: 1,
    holdings: { total: holding, of: (name) => (name === "large" ? holding : NOTHING) },
  };
  const log = { lastIndex: 0, bytesThrough: 0, sizeMarks: [] };
  const configuration = { voters: [{ id: 1 }, { id: 2 }] };
  const raft = { configuration, context: { id: 1, currentTerm: 1, log } };
  const limits = { quotaBytes: QUOTA, quotaCheckMs: 1000, deleteResultsShareMax: 1.5 };
  const parts = { clock, limits, logger, projection, raft };
  const quota = new MemoryQuota(parts);
  /** Checks one batch, appends what it accepts, and returns the decisions. */
  const decide = (writes: readonly (Write | object)[], account: string | null = null) => {
    const check = quota.beginBatch();
    const decisions = writes.map((write) => {
      const decision = check(Array.isArray(write) ? toCommand(write) : write, account);
      return decision instanceof RequestError ? "reject" : decision;
    });
    log.lastIndex += decisions.filter((decision) => decision === "accept").length;
    return decisions.join(" ");
  };
  return { ...parts, decide, log, memoryUsage, quota, take };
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
    "warn: the data uses 80 % of the memory quota (78.1 KiB of 97.7 KiB; " +
      "all nodes apply the smallest quota, that of node 1): " +
      "delete keys or give the nodes more memory",
    "info: the data uses 0 % of the memory quota (0 bytes of 97.7 KiB; " +
      "all nodes apply the smallest quota, that of node 1)",
  ]);
});

describe("a write", () => {
  test.each([
    ["that adds data", 94_000, {}, [1000, 1000]],
    ["that adds data and a result", 94_000, {}, [600, 600, "new"]],
    ["that replaces a result", 94_000, {}, [1000, 1000, "replaces"]],
    ["that overwrites", QUOTA - RESULT_BYTES, {}, [1000, 0, "new"]],
    ["that deletes nothing", 125_000 - RESULT_BYTES, { resultBytes: QUOTA }, [0, 0, "new"]],
  ])("%s fits exactly", (_, dataBytes, memory, write) => {
    expect(leading({ ...memory, dataBytes }).decide([write])).toBe("accept");
    const { decide } = leading({ ...memory, dataBytes: dataBytes + 1 });
    expect(decide([write])).toBe("reject");
  });

  test("far above the quota fits only if it adds nothing, or is one of a few deletes", () => {
    const above = (resultBytes: number) => leading({ dataBytes: 2 * QUOTA, resultBytes }).decide;
    expect(
      above(QUOTA)([
        [0, 0],
        [0, 0, "replaces"],
        [1000, 0],
      ]),
    ).toBe("accept accept accept");
    expect(above(25_000 - RESULT_BYTES)([[0, 0, "new"]])).toBe("accept");
    expect(above(25_001 - RESULT_BYTES)([[0, 0, "new"]])).toBe("reject");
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
    const { decide, log, projection, raft } = leading({ dataBytes: 94_000 });
    decide([]);
    raft.context.currentTerm++;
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

test("a delete of an existing key fits at any fill level, up to a limit of its sender", () => {
  const decide = (resultBytes: number, account: string | null) =>
    leading({ dataBytes: 50 * QUOTA, resultBytes }).decide([DELETE], account);
  expect(decide(150_000 - RESULT_BYTES, null)).toBe("accept");
  expect([null, "large", "small"].map((name) => decide(150_001 - RESULT_BYTES, name))).toEqual([
    "reject",
    "reject",
    "accept",
  ]);
});

describe("the reserve for draining", () => {
  const drain = (step: string, data: number) => ({ ...toCommand([data, data]), step });

  test.each([
    ["registerWorker", 97_000],
    ["claimJob", 98_000],
  ])("admits %s up to %d bytes of keys and leases", (step, end) => {
    const { decide } = leading({ dataBytes: end - 100 + 5000, resultBytes: 5000 });
    expect(decide([drain(step, 101), drain(step, 100), drain(step, 1), [1, 1]])).toBe(
      "reject accept wait reject",
    );
  });

  test("does not let results grow without bound", () => {
    const { decide } = leading({ dataBytes: 124_900, resultBytes: 30_000 });
    expect(decide([drain("claimJob", 101), drain("claimJob", 100)])).toBe("reject accept");
  });

  test("begins at the size of data above the quota, and then only moves down", () => {
    const { decide, log, memoryUsage, projection } = leading({ dataBytes: 200_000 });
    const at = (dataBytes: number, freeBytes: number) => {
      memoryUsage.dataBytes = dataBytes;
      projection.appliedIndex = log.lastIndex;
      return decide([drain("claimJob", freeBytes + 1), drain("claimJob", freeBytes)]);
    };
    const ends = [at(200_000, 3000), at(202_900, 100), at(150_000, 3000), at(152_000, 1000)];
    expect(new Set([...ends, at(95_000, 3000), at(97_999, 1)])).toEqual(new Set(["reject accept"]));
  });

  test("is not located while a new leader applies earlier entries", () => {
    const { decide, memoryUsage, projection } = leading({ dataBytes: 96_000 });
    projection.appliedTerm = 0;
    expect(decide([drain("claimJob", 2001)])).toBe("reject");
    projection.appliedTerm = 1;
    memoryUsage.dataBytes = 200_000;
    expect(decide([drain("claimJob", 2001)])).toBe("accept");
  });

  test("takes no further lease of an account that holds many", () => {
    const decide = (leases: number) =>
      leading({ dataBytes: 95_000, resultBytes: 20_000 }, {}, { leases }).decide(
        [{ ...GRANT, step: "registerWorker" }],
        "large",
      );
    expect([decide(2), decide(3)]).toEqual(["accept", "reject"]);
  });
});

test("a change of accounts always fits", () => {
  const { decide } = leading({ dataBytes: 50 * QUOTA, resultBytes: 50 * QUOTA });
  expect(decide([{ op: "access", idempotencyKey: "new" }], "large")).toBe("accept");
});

test.each([
  [95_000 - SESSION_BYTES, 100, "accept"],
  [95_001 - SESSION_BYTES, 100, "reject"],
  [2 * QUOTA, 5, "accept"],
  [2 * QUOTA, 6, "reject"],
])("with %d bytes of data and %d sessions, another one gets %s", (dataBytes, sessions, end) => {
  expect(leading({ dataBytes }, {}, { sessions }).decide([OPEN])).toBe(end);
});

describe("an account that holds many leases", () => {
  const holding = (dataBytes: number, leases: number, sessions = 10) =>
    leading({ dataBytes }, {}, { leases, sessions }).decide;

  test.each([[GRANT], [OPEN], [[1, 1, "new"]], [[1, 0, "new"]], [[0, 0, "new"]]])(
    "cannot add %j beyond 80 percent, but others can",
    (write) => {
      expect(holding(79_600, 100)([write], "large")).toBe("accept");
      expect(holding(79_601, 100)([write], "large")).toBe("reject");
      expect(holding(79_601, 100)([write], "small")).toBe("accept");
      expect(holding(79_601, 100)([write], null)).toBe("accept");
    },
  );

  test("still deletes, and writes without a new result", () => {
    const writes = [DELETE, [1, 1], [1, 1, "replaces"]];
    expect(holding(90_000, 200)(writes, "large")).toBe("accept accept accept");
  });

  test("gets one of the first sessions", () => {
    expect(holding(99_000, 200, 5)([OPEN], "large")).toBe("accept");
  });

  test("must leave as much free as it holds", () => {
    expect(holding(90_200, 10, 0)([GRANT], "large")).toBe("accept");
    expect(holding(90_201, 10, 0)([GRANT], "large")).toBe("reject");
  });

  test("cannot pass its share with concurrent requests", () => {
    expect(holding(79_200, 100)([GRANT, GRANT, GRANT], "large")).toBe("accept accept wait");
  });
});
