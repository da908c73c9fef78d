import { describe, expect, test } from "bun:test";
import { revision } from "../../../src/model/types";
import type { Condition } from "../../../src/simulation/cluster/write-call";
import type { Answer, Call, Operation, OperationOutcome } from "./history";
import { HistoryRecorder } from "./history";
import { checkLinearizability } from "./linearizability";

/** One operation: its start and end times, its request and its response. */
type Line = readonly [
  invokedAt: number,
  returnedAt: number,
  call: Call,
  outcome: Answer | "failed" | "unknown",
  key?: string,
];

const get: Call = { kind: "get" };
const set = (value: string, condition: Condition | null = null): Call => ({
  kind: "set",
  value,
  condition,
});
const del: Call = { kind: "delete", condition: null };
const ifAbsent: Condition = { kind: "keyIsAbsent" };
const ifAt = (at: number): Condition => ({ kind: "revisionIs", revision: revision(at) });

const done = (at: number | null = null): Answer => ({ kind: "set", revision: at });
const deleted = (at: number | null = null): Answer => ({
  kind: "deleted",
  deleted: true,
  revision: at,
});
const absent: Answer = { kind: "absent" };
const value = (is: string, at: number | null = null): Answer => ({
  kind: "value",
  value: is,
  modRevision: at,
});
const refused = (at: number | null = null): Answer => ({
  kind: "preconditionFailed",
  modRevision: at,
  revision: null,
});

function history(lines: readonly Line[]): Operation[] {
  return lines.map(([invokedAt, returnedAt, call, result, key = "k"], id) => {
    const outcome: OperationOutcome =
      typeof result === "string" ? { kind: result } : { kind: "ok", answer: result };
    return { id, client: `c${id}`, key, call, invokedAt, returnedAt, outcome };
  });
}
const NEVER = Number.POSITIVE_INFINITY;
const check = (...lines: readonly Line[]) => checkLinearizability(history(lines)).kind;

describe("accepts a linearizable history", () => {
  const good: Readonly<Record<string, readonly Line[]>> = {
    "an empty history": [],
    "sequential operations": [
      [0, 1, set("a"), done(1)],
      [2, 3, get, value("a", 1)],
      [4, 5, del, deleted(2)],
      [6, 7, get, absent],
    ],
    "a read concurrent with a write returns the old or the new value": [
      [0, 1, set("a"), done(1)],
      [2, 9, set("b"), done(2)],
      [3, 4, get, value("a", 1)],
      [5, 6, get, value("b", 2)],
    ],
    "a request sent at the instant of a response is concurrent with it": [
      [0, 1, set("a"), done(1)],
      [1, 2, get, absent],
    ],
    "a write with an unknown outcome becomes visible later": [
      [0, 1, set("a"), done(1)],
      [2, NEVER, set("b"), "unknown"],
      [3, 4, get, value("a", 1)],
      [5, 6, get, value("b", 2)],
    ],
    "a write with an unknown outcome never becomes visible": [
      [0, 1, set("a"), done(1)],
      [2, NEVER, set("b"), "unknown"],
      [3, 4, get, value("a", 1)],
    ],
    "a write with an unknown outcome is visible only through a failed precondition": [
      [0, 1, set("a"), done(1)],
      [2, NEVER, set("b"), "unknown"],
      [3, 4, set("c", ifAt(1)), refused(2)],
      [5, 6, set("d", ifAt(2)), done(3)],
    ],
    "a delete with an unknown outcome is visible through a read": [
      [0, 1, set("a"), done(1)],
      [2, NEVER, del, "unknown"],
      [3, 4, get, absent],
    ],
    "a failed write never becomes visible": [
      [0, 1, set("a", ifAbsent), done(1)],
      [2, 3, set("b"), "failed"],
      [4, 5, get, value("a", 1)],
    ],
    "one of two concurrent creates succeeds": [
      [0, 5, set("a", ifAbsent), done(1)],
      [0, 5, set("b", ifAbsent), refused(1)],
    ],
    "a failed precondition on an absent key": [[0, 1, set("a", ifAt(3)), refused(0)]],
  };
  for (const [name, lines] of Object.entries(good)) {
    test(name, () => expect(check(...lines)).toBe("linearizable"));
  }
});

describe("rejects a non-linearizable history", () => {
  const bad: Readonly<Record<string, readonly Line[]>> = {
    "a stale read": [
      [0, 1, set("a"), done()],
      [2, 3, set("b"), done()],
      [4, 5, get, value("a")],
    ],
    "a read that returns an older value than an earlier read": [
      [0, 1, set("a"), done()],
      [2, 9, set("b"), done()],
      [3, 4, get, value("b")],
      [5, 6, get, value("a")],
    ],
    "a lost write": [
      [0, 1, set("a"), done()],
      [2, 3, get, absent],
    ],
    "a lost write that only its revision reveals": [
      [0, 1, set("same"), done(1)],
      [2, 3, set("same"), done(2)],
      [4, 5, get, value("same", 1)],
    ],
    "a write applied twice": [
      [0, 1, set("a"), done()],
      [2, 3, set("b"), done()],
      [4, 5, get, value("b")],
      [6, 7, get, value("a")],
    ],
    "a write without a response that is applied twice": [
      [0, NEVER, set("a"), "unknown"],
      [2, 3, get, value("a", 1)],
      [4, 5, set("b"), done(2)],
      [6, 7, get, value("a", 3)],
    ],
    "a duplicate increment that a later failed precondition reveals": [
      [0, 1, set("a", ifAbsent), done(1)],
      [2, 3, set("b", ifAt(1)), refused(2)],
    ],
    "a read of a failed write": [
      [0, 1, set("a"), "failed"],
      [2, 3, get, value("a")],
    ],
    "a read of a write that was not sent yet": [
      [0, 1, get, value("a")],
      [2, 3, set("a"), done()],
    ],
    "a read of a later write with an unknown outcome": [
      [0, 1, get, value("a")],
      [2, NEVER, set("a"), "unknown"],
    ],
    "a write with an unknown outcome that appears and then disappears": [
      [0, 1, set("a"), done()],
      [2, NEVER, set("b"), "unknown"],
      [3, 4, get, value("b")],
      [5, 6, get, value("a")],
    ],
    "two concurrent creates that both succeed": [
      [0, 5, set("a", ifAbsent), done()],
      [0, 5, set("b", ifAbsent), done()],
    ],
    "two compare-and-swaps on one revision that both succeed": [
      [0, 1, set("a"), done(1)],
      [2, 9, set("b", ifAt(1)), done()],
      [2, 9, set("c", ifAt(1)), done()],
    ],
    "a rejected write whose precondition held": [
      [0, 1, set("a"), done(1)],
      [2, 3, set("b", ifAt(1)), refused(1)],
    ],
    "a rejected create of an absent key": [[0, 1, set("a", ifAbsent), refused()]],
    "a successful delete of an absent key": [[0, 1, del, deleted()]],
    "a value that is read after its delete": [
      [0, 1, set("a"), done()],
      [2, 3, del, deleted()],
      [4, 5, get, value("a")],
    ],
  };
  for (const [name, lines] of Object.entries(bad)) {
    test(name, () => expect(check(...lines)).toBe("violation"));
  }
});

describe("revisions across keys", () => {
  test("two mutations cannot share a revision", () => {
    expect(check([0, 9, set("a"), done(1), "k"], [0, 9, set("b"), done(1), "l"])).toBe("violation");
  });
  test("a later mutation of another key has a higher revision", () => {
    expect(check([0, 1, set("a"), done(2), "k"], [2, 3, set("b"), done(1), "l"])).toBe("violation");
    expect(check([0, 2, set("a"), done(2), "k"], [1, 3, set("b"), done(1), "l"])).toBe(
      "linearizable",
    );
  });
  test("a mutation's revision exceeds any that was read before its invocation", () => {
    const read: Line = [2, 3, get, value("a", 7), "k"];
    const unknown: Line = [0, NEVER, set("a"), "unknown", "k"];
    expect(check(unknown, read, [4, 5, set("b"), done(6), "l"])).toBe("violation");
    expect(check(unknown, read, [3, 5, set("b"), done(6), "l"])).toBe("linearizable");
  });
  test("a failed condition or a no-op delete cannot report a stale revision", () => {
    const mutation: Line = [0, 1, set("a"), done(4), "k"];
    const nothing = (at: number): Line => [
      2,
      3,
      del,
      { kind: "deleted", deleted: false, revision: at },
      "l",
    ];
    expect(check(mutation, nothing(3))).toBe("violation");
    expect(check(mutation, nothing(4))).toBe("linearizable");
  });
});

describe("the checker's result", () => {
  test("explains a violation with the key, the valid prefix and the stuck operations", () => {
    const checkResult = checkLinearizability(
      history([
        [0, 1, set("x"), done(1), "other"],
        [0, 3, set("a"), done(2)],
        [4, 5, set("b"), done(3)],
        [6, 7, get, value("a", 2)],
      ]),
    );
    expect(checkResult).toMatchObject({ kind: "violation", key: "k" });
    expect(checkResult.kind === "violation" && checkResult.explanation.split("\n")).toEqual([
      'key "k" is not linearizable',
      "the longest valid order has 1 operations; the last 1:",
      "  [0, 3] c1: set a → done at revision 2",
      "the key then holds a of revision 2; one of these must come next, but none is valid:",
      "  [4, 5] c2: set b → done at revision 3, but not before",
      "    [6, 7] c3: get → a of revision 2",
    ]);
  });

  test("is unknown, never a pass, when the steps run out", () => {
    const lines: readonly Line[] = [
      [0, 1, set("a"), done(1)],
      [2, 3, get, value("a", 1)],
    ];
    const within = (stepsPerKeyMax: number) =>
      checkLinearizability(history(lines), { stepsPerKeyMax });
    expect(within(1)).toEqual({ kind: "unknown", steps: 2, keys: ["k"] });
    expect(within(2)).toEqual({ kind: "linearizable", steps: 2 });
  });

  test("is a violation when another key's search ran out of steps", () => {
    const lines: readonly Line[] = [
      [0, 1, set("a"), done(), "long"],
      [2, 3, set("b"), done(), "long"],
      [0, 1, get, value("never written"), "bad"],
    ];
    const checkResult = checkLinearizability(history(lines), { stepsPerKeyMax: 1 });
    expect(checkResult).toMatchObject({ kind: "violation", key: "bad" });
  });
});

test("the recorder keeps an outcome unknown until it is settled", () => {
  const recorder = new HistoryRecorder();
  const invocation = { client: "c", key: "k", call: set("a"), invokedAt: 1 };
  const [first, second] = [recorder.begin(invocation), recorder.begin(invocation)];
  recorder.begin(invocation);
  first.succeed(done(1), 5);
  second.fail(6);
  expect(recorder.operations).toEqual([
    { id: 0, ...invocation, returnedAt: 5, outcome: { kind: "ok", answer: done(1) } },
    { id: 1, ...invocation, returnedAt: 6, outcome: { kind: "failed" } },
    { id: 2, ...invocation, returnedAt: NEVER, outcome: { kind: "unknown" } },
  ]);
});
