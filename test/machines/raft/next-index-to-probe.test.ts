/** The next index to probe after a rejection, in complete and compacted logs. */
import { describe, expect, test } from "bun:test";
import { compact, emptyLogAfter, nextIndexToProbe } from "../../../src/machines/raft/log-shape";
import { logIndex, term } from "../../../src/model/types";
import { logOf } from "./raft-fixtures";

const rejection = (prev: number, [index, of]: readonly [number, number | null]) => ({
  prevLogIndex: logIndex(prev),
  conflictIndex: logIndex(index),
  conflictTerm: of === null ? null : term(of),
});

describe("nextIndexToProbe (§5.3)", () => {
  const leader = logOf(1, 1, 1, 4, 4, 5, 5, 6, 6, 6);

  test("returns the index after the follower's log if that log is too short", () => {
    expect(nextIndexToProbe(leader, logIndex(0), rejection(10, [5, null])) as number).toBe(5);
  });
  test("skips the conflicting term if the leader has no entry of it", () => {
    expect(nextIndexToProbe(leader, logIndex(0), rejection(10, [4, 2])) as number).toBe(4);
  });
  test("returns the index after the leader's last entry of the conflicting term", () => {
    // The follower holds term 4 at 4…7, the leader at 4…5 only.
    expect(nextIndexToProbe(leader, logIndex(0), rejection(7, [4, 4])) as number).toBe(6);
  });
  test("uses the follower's first index of the term if the leader's entries come later", () => {
    expect(nextIndexToProbe(leader, logIndex(0), rejection(4, [2, 6])) as number).toBe(2);
  });
  test("always moves back, but stays above matchIndex and index 0", () => {
    expect(nextIndexToProbe(leader, logIndex(0), rejection(4, [9, null])) as number).toBe(4);
    expect(nextIndexToProbe(leader, logIndex(0), rejection(1, [0, null])) as number).toBe(1);
    expect(nextIndexToProbe(leader, logIndex(3), rejection(6, [1, null])) as number).toBe(4);
  });
});

describe("nextIndexToProbe on a compacted log", () => {
  test("treats the base as an entry of its term", () => {
    const whole = logOf(1, 1, 2, 2, 3, 3);
    for (const base of [1, 2, 3, 4]) {
      const log = compact(whole, logIndex(base));
      expect(nextIndexToProbe(log, logIndex(0), rejection(6, [3, 2])) as number).toBe(5);
    }
    const restarted = emptyLogAfter({ lastIndex: logIndex(4), lastTerm: term(2) });
    expect(nextIndexToProbe(restarted, logIndex(0), rejection(6, [3, 2])) as number).toBe(5);
  });
  test("handles a conflict in an unknown term that starts before the base", () => {
    const log = compact(logOf(1, 1, 3, 3, 3, 3), logIndex(4));
    expect(nextIndexToProbe(log, logIndex(0), rejection(6, [3, 2])) as number).toBe(3);
  });
});
