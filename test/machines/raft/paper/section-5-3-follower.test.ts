/** Raft §5.3, "Log replication": how a follower handles AppendEntries. */
import { describe, expect, test } from "bun:test";
import { emptyLogAfter } from "../../../../src/machines/raft/log-shape";
import { logIndex } from "../../../../src/model/types";
import { MachineDriver, timing } from "../../machine-driver";
import {
  accepted,
  appendEntries,
  appends,
  applies,
  entriesFrom,
  hardState,
  logOf,
  rejected,
  sends,
  snapshotAt,
} from "../raft-fixtures";

const inTerm3 = (...terms: readonly number[]) =>
  new MachineDriver({ hardState: hardState(3), log: logOf(...terms) });

describe('§5.3 "append any new entries not already in the log" (figure 2, step 4)', () => {
  test("§5.3 new entries are acknowledged once they are durable", () => {
    const node = inTerm3(1, 2);
    const entries = entriesFrom(3, 3, 3);
    expect(node.receive(2, appendEntries({ term: 3, prev: [2, 2], entries, round: 4 }))).toEqual({
      state: "follower.leased",
      effects: [appends(entries)],
    });
    expect(node.context).toMatchObject({ leaderId: 2, log: logOf(1, 2, 3, 3), durableIndex: 2 });
    expect(node.written(4)).toEqual({
      state: "follower.leased",
      effects: [sends(2, accepted({ term: 3, match: 4, round: 4 }))],
    });
  });

  test("§5.3 one message can carry entries of several terms", () => {
    const node = inTerm3();
    const entries = entriesFrom(1, 1, 1, 2, 3);
    expect(node.receive(2, appendEntries({ term: 3, prev: [0, 0], entries })).effects).toEqual([
      appends(entries),
    ]);
    expect(node.context.log).toEqual(logOf(1, 1, 2, 3));
  });

  test("§5.3 entries already in the log are not written again", () => {
    const node = inTerm3(1, 2);
    const entries = entriesFrom(1, 1, 2, 3);
    expect(node.receive(2, appendEntries({ term: 3, prev: [0, 0], entries })).effects).toEqual([
      appends(entries.slice(2)),
    ]);
  });

  test("§5.3 a heartbeat is acknowledged without waiting for the disk", () => {
    const node = inTerm3(1, 2);
    expect(node.receive(2, appendEntries({ term: 3, prev: [2, 2], round: 7 }))).toEqual({
      state: "follower.leased",
      effects: [sends(2, accepted({ term: 3, match: 2, round: 7 }))],
    });
  });

  test("§5.3 each message from the leader renews its lease", () => {
    const node = inTerm3(1, 2);
    for (let beat = 0; beat < 3; beat++) {
      node.receive(2, appendEntries({ term: 3, prev: [2, 2] }));
      expect(node.elapse(timing.electionTimeoutMs - 1).state).toBe("follower.leased");
    }
    expect(node.elapse(1).state).toBe("follower.awaiting");
  });
});

describe("§5.3 a follower rejects entries that do not match its log", () => {
  test("§5.3 reports the index after its last entry if its log is too short", () => {
    const node = inTerm3(1, 2);
    const entries = entriesFrom(5, 3);
    expect(node.receive(2, appendEntries({ term: 3, prev: [4, 3], entries, round: 2 }))).toEqual({
      state: "follower.leased",
      effects: [sends(2, rejected({ term: 3, prev: 4, conflict: [3, null], round: 2 }))],
    });
    expect(node.context.log).toEqual(logOf(1, 2));
  });

  test('§5.3 "the term of the conflicting entry and the first index it stores for" it', () => {
    const node = inTerm3(1, 1, 2, 2, 2);
    expect(node.receive(2, appendEntries({ term: 3, prev: [5, 3] }))).toEqual({
      state: "follower.leased",
      effects: [sends(2, rejected({ term: 3, prev: 5, conflict: [3, 2] }))],
    });
    expect(node.context.leaderId).toEqual(hardState(0, 2).votedFor);
  });

  test("treats compacted entries as matching", () => {
    const snapshot = snapshotAt([5, 2]);
    const log = emptyLogAfter(snapshot);
    const node = new MachineDriver({ hardState: hardState(3), log, snapshot, commitIndex: 5 });
    const entries = entriesFrom(4, 2, 2, 3);
    expect(node.receive(2, appendEntries({ term: 3, prev: [3, 2], entries })).effects).toEqual([
      appends(entries.slice(2)),
    ]);
    expect(node.written(6).effects).toEqual([sends(2, accepted({ term: 3, match: 6 }))]);
  });
});

describe('§5.3 "delete the existing entry and all that follow it" (figure 2, step 3)', () => {
  test("truncates the suffix even if it is longer than the new entries", () => {
    const node = inTerm3(1, 1, 2, 2, 2, 2);
    const entries = entriesFrom(3, 3);
    expect(node.receive(2, appendEntries({ term: 3, prev: [2, 1], entries })).effects).toEqual([
      appends(entries, 1),
    ]);
    const { termStarts, lastIndex } = logOf(1, 1, 3);
    expect(node.context).toMatchObject({ log: { termStarts, lastIndex }, durableIndex: 2 });
  });

  test("keeps matching entries beyond the end of the message", () => {
    const node = inTerm3(1, 1, 3, 3, 3);
    const entries = entriesFrom(3, 3);
    expect(node.receive(2, appendEntries({ term: 3, prev: [2, 1], entries }))).toEqual({
      state: "follower.leased",
      effects: [sends(2, accepted({ term: 3, match: 3 }))],
    });
    expect(node.context.log).toEqual(logOf(1, 1, 3, 3, 3));
  });

  test("does not lower verifiedIndex for a delayed message", () => {
    const node = inTerm3(1, 3, 3);
    node.receive(2, appendEntries({ term: 3, prev: [3, 3], round: 5 }));
    expect(
      node.receive(2, appendEntries({ term: 3, prev: [1, 1], round: 4, commit: 3 })).effects,
    ).toEqual([applies(3), sends(2, accepted({ term: 3, match: 3, round: 5 }))]);
  });

  test("ignores write completions for overwritten entries", () => {
    const node = inTerm3(1);
    node.receive(2, appendEntries({ term: 3, prev: [1, 1], entries: entriesFrom(2, 3, 3) }));
    node.receive(3, appendEntries({ term: 4, prev: [1, 1], entries: entriesFrom(2, 4, 4) }));
    expect(node.context.generation).toBe(1);
    expect(node.written(3, 0)).toEqual({ state: "follower.leased", effects: [] });
    expect(node.context.durableIndex).toEqual(logIndex(1));
    expect(node.written(3, 1).effects).toEqual([sends(3, accepted({ term: 4, match: 3 }))]);
  });

  test("does not lower durableIndex for out-of-order completions", () => {
    const node = inTerm3(1);
    node.receive(2, appendEntries({ term: 3, prev: [1, 1], entries: entriesFrom(2, 3) }));
    node.receive(2, appendEntries({ term: 3, prev: [2, 3], entries: entriesFrom(3, 3) }));
    expect(node.written(3).effects).toEqual([sends(2, accepted({ term: 3, match: 3 }))]);
    expect(node.written(2).effects).toEqual([sends(2, accepted({ term: 3, match: 3 }))]);
    expect(node.context.durableIndex).toEqual(logIndex(3));
  });

  test("fails instead of replacing a committed entry", () => {
    const node = new MachineDriver({ hardState: hardState(3), log: logOf(1, 2), commitIndex: 2 });
    const replacing = appendEntries({ term: 3, prev: [1, 1], entries: entriesFrom(2, 3) });
    expect(() => node.receive(2, replacing)).toThrow("a committed entry is never replaced");
  });
});

describe('§5.3 "a follower learns that an entry is committed" (figure 2, step 5)', () => {
  test("§5.3 applies the entries that the leader has committed", () => {
    const node = inTerm3(1, 2, 3);
    expect(node.receive(2, appendEntries({ term: 3, prev: [3, 3], commit: 2 })).effects).toEqual([
      applies(2),
      sends(2, accepted({ term: 3, match: 3 })),
    ]);
  });

  test("§5.3 appends before applying when one message carries entries and their commit", () => {
    const node = inTerm3(1, 2);
    const entries = entriesFrom(3, 3);
    expect(
      node.receive(2, appendEntries({ term: 3, prev: [2, 2], entries, commit: 3 })).effects,
    ).toEqual([appends(entries), applies(3)]);
  });

  test("§5.3 never repeats a commit or lowers commitIndex", () => {
    const node = inTerm3(1, 2, 3);
    node.receive(2, appendEntries({ term: 3, prev: [3, 3], commit: 2 }));
    for (const commit of [2, 1]) {
      expect(node.receive(2, appendEntries({ term: 3, prev: [3, 3], commit })).effects).toEqual([
        sends(2, accepted({ term: 3, match: 3 })),
      ]);
    }
    expect(node.context.commitIndex).toEqual(logIndex(2));
  });

  test("commits nothing beyond what this leader's messages have verified", () => {
    // Entries 2 and 3 are from a deposed leader. The new leader committed different ones.
    const node = inTerm3(1, 2, 2);
    expect(node.receive(2, appendEntries({ term: 3, prev: [1, 1], commit: 3 })).effects).toEqual([
      applies(1),
      sends(2, accepted({ term: 3, match: 1 })),
    ]);
    expect(node.context.commitIndex).toEqual(logIndex(1));
  });

  test("does not reuse the verifiedIndex of an earlier leader", () => {
    const node = inTerm3(1, 2, 2);
    node.receive(2, appendEntries({ term: 3, prev: [3, 2] }));
    expect(
      node.receive(3, appendEntries({ term: 4, prev: [1, 1], commit: 3 })).effects,
    ).toContainEqual(applies(1));
  });

  test("commits nothing from a rejected message", () => {
    const node = inTerm3(1, 2, 2);
    expect(node.receive(2, appendEntries({ term: 3, prev: [3, 3], commit: 3 })).effects).toEqual([
      sends(2, rejected({ term: 3, prev: 3, conflict: [2, 2] })),
    ]);
  });
});
