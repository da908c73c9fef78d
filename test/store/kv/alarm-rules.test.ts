/** Replaying a log depends on these decisions, so they must stay as the releases made them. */
import { expect, test } from "bun:test";
import { alarmRefusal } from "../../../src/store/kv/alarms";

const txn = (operation) => ({ op: "txn", compares: [], success: [], failure: [operation] });
const key = { key: "a", end: null };
const UNAFFECTED = [
  ...["compact", "renew", "expireKeys", "openSession", "evictResults", "access", "alarm"],
  ...["raiseLevel", "finishRestore"],
];

test.each([
  [{ op: "set" }, true, true],
  [{ op: "grant" }, true, true],
  [txn({ op: "put", ...key, value: null }), true, true],
  [txn({ op: "touch", ...key }), true, true],
  [txn({ op: "increment", ...key }), true, true],
  [{ op: "delete" }, false, true],
  [txn({ op: "delete", ...key }), false, true],
  [{ op: "revoke", isExpiry: false }, false, true],
  [{ op: "revoke", isExpiry: true }, false, false],
  ...UNAFFECTED.map((op) => [{ op }, false, false]),
])("%j is refused under NOSPACE: %p, and under CORRUPT: %p", (command, noSpace, corrupt) => {
  const under = (...kinds) =>
    alarmRefusal(
      kinds.map((kind) => ({ kind, member: 1 })),
      command,
    );
  expect(under()).toBeNull();
  expect(under("noSpace")).toBe(noSpace ? "noSpaceAlarm" : null);
  expect(under("corrupt")).toBe(corrupt ? "corruptAlarm" : null);
  expect(under("noSpace", "corrupt")).toBe(corrupt ? "corruptAlarm" : null);
});
