import { expect, test } from "bun:test";
import { LoadHistory, toGetResult, toSetResult } from "./harness/history";
import { expectLinearizable } from "./harness/linearizability";

const refusal = {
  ok: false,
  status: 504,
  code: "timeout",
  detail: "",
  currentRevision: null,
  isRetryable: false,
} as const;
const response = { ok: true, status: 200, headers: {} } as const;
const request = { client: "c", node: 1, key: "k" } as const;

test("a refusal without a clear outcome counts as unknown", () => {
  expect(toSetResult({ ...refusal, outcome: "not_applied" }).kind).toBe("failed");
  expect(toSetResult({ ...refusal, outcome: "unknown" }).kind).toBe("unknown");
  expect(toSetResult({ ...refusal, outcome: null }).kind).toBe("unknown");
});

test("a failed condition is recorded as a response and checked", () => {
  const code = "precondition_failed";
  const fate = toSetResult({
    ...refusal,
    code,
    outcome: "not_applied",
    isRetryable: false,
    currentRevision: 7,
  });
  const result = { kind: "preconditionFailed", modRevision: 7, revision: null } as const;
  expect(fate).toEqual({ kind: "answered", answer: result });
});

test("a read of an absent key is a response, but a lost read is not", () => {
  expect(toGetResult({ ...response, body: {} })).toMatchObject({ answer: { kind: "absent" } });
  expect(toGetResult({ ...refusal, outcome: null })).toEqual({ kind: "failed", code: "timeout" });
});

/** Builds a history of 200 sequential sets and a read that returns value number `read`. */
async function historyOf(read: number): Promise<LoadHistory> {
  const history = new LoadHistory();
  for (let at = 1; at <= 200; at++) {
    const call = { kind: "set", value: `v${at}`, condition: null } as const;
    const result = { kind: "set", revision: at } as const;
    await history.record({ ...request, call }, async () => ({ kind: "answered", answer: result }));
  }
  const result = { kind: "value", value: `v${read}`, modRevision: read } as const;
  await history.record({ ...request, call: { kind: "get" } }, async () => ({
    kind: "answered",
    answer: result,
  }));
  return history;
}

test("the check accepts a valid history and rejects a stale read", async () => {
  const sound = await historyOf(200);
  expect(sound.written).toBe(200);
  expectLinearizable(sound);
  const stale = await historyOf(199);
  expect(() => expectLinearizable(stale)).toThrow("not linearizable");
});

test("the check rejects a history with too few writes", () => {
  expect(() => expectLinearizable(new LoadHistory())).toThrow();
});

test("unexpected failures are recorded with their reason", async () => {
  const history = new LoadHistory();
  const call = { kind: "set", value: "v", condition: null } as const;
  await history.record({ ...request, call }, async () => ({ kind: "unknown", code: "timeout" }));
  await history.record({ ...request, call }, async () => ({ kind: "failed", code: "no_leader" }));
  expect(history.failures.map(({ node, kind, code }) => [node, kind, code])).toEqual([
    [1, "unknown", "timeout"],
    [1, "failed", "no_leader"],
  ]);
  expect(history.operations.map(({ outcome }) => outcome.kind)).toEqual(["unknown", "failed"]);
  expect(history.summary()).toBe("2 operations: 0 written, 1 failed, 1 unknown");
});
