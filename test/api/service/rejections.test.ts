/** The errors that clients get for commands that the state machine has rejected. */
import { expect, test } from "bun:test";
import {
  preconditionFailed,
  rejectionError,
  unwrapResult,
} from "../../../src/api/service/rejections";

test.each([
  ["too_large", ["tooManyKeys", "leaseIsFull", "tooMuchJson"]],
  ["invalid_request", ["keyWrittenTwice", "futureRevision", "tooManyAlarms"]],
  ["not_an_integer", ["notAnInteger"]],
  ["integer_overflow", ["integerOverflow"]],
  ["compacted", ["compacted"]],
  ["lease_not_found", ["leaseNotFound"]],
  ["precondition_failed", ["leaseExists"]],
  ["overloaded", ["tooManyLeases", "tooManySessions"]],
  ["session_expired", ["sessionExpired"]],
  ["out_of_order", ["outOfOrder"]],
  ["out_of_space", ["noSpaceAlarm"]],
  ["corrupt_alarm", ["corruptAlarm"]],
  ["forbidden", ["forbidden"]],
  ["access_conflict", ["accessChanged"]],
  ["key_not_found", ["keyNotFound"]],
])("the code %s stands for %j", (code, reasons) => {
  for (const reason of reasons) {
    const error = rejectionError({ kind: "refused", reason });
    // Only an expired session hides whether an earlier attempt was applied.
    expect([error.code, error.facts.outcome === "unknown"]).toEqual([
      code,
      reason === "sessionExpired",
    ]);
  }
});

test("a result of another kind is a rejection or a mismatch", () => {
  const result = { kind: "set" };
  expect(unwrapResult("set", result)).toBe(result);
  expect(() => unwrapResult("set", { kind: "refused", reason: "compacted" })).toThrow(
    "is compacted",
  );
  expect(() => unwrapResult("set", { kind: "idempotencyMismatch" })).toThrow("already used");
  expect(() => unwrapResult("txn", result)).toThrow("does not match this node's state");
});

test.each([
  [undefined, "does not hold"],
  [0, "does not hold: the key is absent"],
  [7, "does not hold: the key is at revision 7"],
])("a failed condition on revision %p says that it %s", (modRevision, text) => {
  const { facts, message } = preconditionFailed(modRevision);
  expect(message).toEndWith(text);
  expect(facts.currentRevision).toBe(modRevision);
});
