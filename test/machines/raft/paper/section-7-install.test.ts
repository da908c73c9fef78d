/** Raft §7, figure 13: loading a received snapshot and replacing the state. */
import { describe, expect, test } from "bun:test";
import { compact, emptyLogAfter } from "../../../../src/machines/raft/log-shape";
import { logIndex, term } from "../../../../src/model/types";
import { campaign, elect, MachineDriver, preCampaign, timing } from "../../machine-driver";
import {
  abandons,
  accepted,
  appendEntries,
  appends,
  clearsForgotten,
  entriesFrom,
  hardState,
  installs,
  logOf,
  preVote,
  preVoteReply,
  requestVote,
  sends,
  snapshotAt,
  votersUpTo,
} from "../raft-fixtures";
import {
  chunk,
  configuration,
  failed,
  follower,
  loaded,
  receiveAll,
  snapshot,
} from "../snapshot-fixtures";

describe("§7 figure 13, steps 6 to 8: installing a snapshot", () => {
  test("§7 discards a shorter log and resets the state machine", () => {
    const node = receiveAll(follower([1, 2]));
    expect(node.hear(loaded())).toEqual({
      state: "follower.leased",
      effects: [installs(snapshot, true), sends(2, accepted({ term: 3, match: 6 }))],
    });
    expect(node.context).toMatchObject({
      log: emptyLogAfter(snapshot),
      generation: 1,
      commitIndex: 6,
      durableIndex: 6,
      verifiedIndex: 6,
      snapshot,
      receiving: null,
      configurations: [configuration],
    });
  });

  test('§7 "if existing log entry has same index and term …, retain log entries"', () => {
    const log = [1, 2, 2, 2, 2, 2, 3];
    const node = receiveAll(follower(log, { commitIndex: 3 }));
    expect(node.hear(loaded()).effects).toEqual([
      installs(snapshot, false),
      sends(2, accepted({ term: 3, match: 6 })),
    ]);
    expect(node.context).toMatchObject({
      log: logOf(...log),
      generation: 0,
      commitIndex: 6,
      durableIndex: 7,
    });
  });

  test("acknowledges later entries once they are verified and durable", () => {
    const node = receiveAll(follower([1, 2, 2]));
    const entries = entriesFrom(4, 2, 2, 2, 3);
    node.receive(2, appendEntries({ term: 3, prev: [3, 2], entries }));
    // The snapshot is durable and covers entries that the log has not synced yet.
    expect(node.hear(loaded()).effects).toEqual([
      installs(snapshot, false),
      sends(2, accepted({ term: 3, match: 6 })),
    ]);
    expect(node.context.durableIndex as number).toBe(6);
    expect(node.written(7).effects).toEqual([sends(2, accepted({ term: 3, match: 7 }))]);
  });

  test("discards a conflicting suffix", () => {
    const node = receiveAll(follower([1, 1, 1, 1, 1, 1, 1, 1]));
    expect(node.hear(loaded()).effects[0]).toEqual(installs(snapshot, true));
    expect(node.context.log).toEqual(emptyLogAfter(snapshot));
    const entries = entriesFrom(7, 3);
    expect(node.receive(2, appendEntries({ term: 3, prev: [6, 2], entries })).effects).toEqual([
      appends(entries, 1),
    ]);
  });

  test("ignores write completions for the replaced log", () => {
    const node = follower([1]);
    node.receive(2, appendEntries({ term: 3, prev: [1, 1], entries: entriesFrom(2, 1, 1) }));
    receiveAll(node);
    node.hear(loaded());
    node.receive(2, appendEntries({ term: 3, prev: [6, 2], entries: entriesFrom(7, 3, 3) }));
    expect(node.written(8, 0).effects).toEqual([]);
    expect(node.context.durableIndex as number).toBe(6);
    expect(node.written(8, 1).effects).toEqual([sends(2, accepted({ term: 3, match: 8 }))]);
  });

  test("uses the snapshot's configuration and any later ones", () => {
    const at = (index: number, count: number) => ({
      index: logIndex(index),
      configuration: votersUpTo(count),
    });
    const configurations = [at(0, 3), at(2, 4), at(7, 4)];
    const kept = follower([1, 2, 2, 2, 2, 2, 3], { configurations });
    receiveAll(kept).hear(loaded());
    expect(kept.context.configurations).toEqual([configuration, at(7, 4)]);
    const replaced = follower([1, 1, 1, 1, 1, 1, 1], { configurations });
    receiveAll(replaced).hear(loaded());
    expect(replaced.context.configurations).toEqual([configuration]);
  });

  test("treats entries covered by the snapshot as matching", () => {
    const node = receiveAll(follower([1]));
    node.hear(loaded());
    const entries = entriesFrom(3, 2, 2, 2, 2, 3);
    expect(
      node.receive(2, appendEntries({ term: 3, prev: [2, 1], entries, commit: 6 })).effects,
    ).toEqual([appends(entries.slice(4), 1)]);
    expect(node.receive(2, appendEntries({ term: 3, prev: [4, 2], round: 1 })).effects).toEqual([
      sends(2, accepted({ term: 3, match: 6, round: 1 })),
    ]);
  });

  test("§5.4.1 votes using the snapshot's last index and term", () => {
    const node = receiveAll(follower([1]));
    node.hear(loaded());
    node.elapse(timing.electionTimeoutMs);
    const answer = (last: readonly [number, number]) => node.receive(3, preVote(4, last)).effects;
    expect(answer([5, 2])).toEqual([sends(3, preVoteReply(3, false))]);
    expect(answer([6, 2])).toEqual([sends(3, preVoteReply(4, true))]);
  });

  test("clears the lost-entries record only if the snapshot covers it", () => {
    const forgotten = (upTo: number) => ({ upTo: logIndex(upTo), inTerm: term(3) });
    const whole = receiveAll(follower([1], { lostEntries: forgotten(6) }));
    expect(whole.hear(loaded()).effects).toEqual([
      installs(snapshot, true),
      clearsForgotten,
      sends(2, accepted({ term: 3, match: 6 })),
    ]);
    const partly = receiveAll(follower([1], { lostEntries: forgotten(7) }));
    expect(partly.hear(loaded()).effects).toEqual([
      installs(snapshot, true),
      sends(2, accepted({ term: 3, match: 6, counts: false })),
    ]);
  });

  test("ignores a loaded snapshot that was superseded", () => {
    const node = receiveAll(follower([1]));
    const newer = snapshotAt([8, 3], { byteLength: 30 });
    node.receive(2, chunk(0, { of: newer }));
    expect(node.hear(loaded()).effects).toEqual([]);
    // An incomplete snapshot is not installed either.
    expect(node.hear(loaded(newer)).effects).toEqual([]);
    expect(node.context).toMatchObject({ commitIndex: 0, receiving: { snapshot: newer } });
  });
});

describe("a snapshot that finishes loading after the leader is lost", () => {
  test("is still installed", () => {
    const node = receiveAll(follower([1]));
    node.receive(3, requestVote(9, [9, 3], { transfer: true }));
    expect(node.context).toMatchObject({ currentTerm: 9, leaderId: null });
    expect(node.hear(loaded())).toEqual({
      state: "follower.awaiting",
      effects: [installs(snapshot, true)],
    });
    // The next leader also has these entries.
    expect(node.receive(3, appendEntries({ term: 9, prev: [6, 2], commit: 6 })).effects).toEqual([
      sends(3, accepted({ term: 9, match: 6 })),
    ]);
  });

  test("aborts an election that used the replaced log", () => {
    for (const begin of [preCampaign, campaign]) {
      const node = receiveAll(follower([1, 1, 1, 1, 1, 1, 2]));
      begin(node);
      expect(node.hear(loaded())).toEqual({
        state: "follower.awaiting",
        effects: [installs(snapshot, true)],
      });
      expect(node.context).toMatchObject({ election: null, commitIndex: 6 });
    }
  });

  test("is ignored by a candidate if it is not the expected one", () => {
    const node = receiveAll(follower([1]));
    preCampaign(node);
    const newer = snapshotAt([8, 3], { byteLength: 30 });
    expect(node.hear(loaded(newer))).toEqual({ state: "preCandidate", effects: [] });
    expect(node.hear(failed())).toEqual({ state: "preCandidate", effects: [] });
    expect(node.context.receiving).toBeNull();
  });

  test("is abandoned if the node becomes leader", () => {
    const node = receiveAll(follower([1, 2, 2, 2, 2, 2, 3], { commitIndex: 1 }));
    expect(elect(node).effects[0]).toEqual(abandons(snapshot));
    expect(node.context.receiving).toBeNull();
    expect(node.hear(loaded())).toEqual({ state: "leader.serving", effects: [] });
    expect(node.hear(failed())).toEqual({ state: "leader.serving", effects: [] });
  });
});

describe("a restart with a snapshot", () => {
  test("raises commitIndex to the snapshot's last index", () => {
    const log = compact(logOf(1, 2, 2, 2, 2, 2, 3), logIndex(4));
    const node = new MachineDriver({ hardState: hardState(3), log, snapshot, commitIndex: 2 });
    expect(node.context).toMatchObject({ commitIndex: 6, durableIndex: 7, snapshot, log });
  });

  test("fails if there is a gap between the snapshot and the log", () => {
    const log = compact(logOf(1, 2, 2), logIndex(2));
    expect(() => new MachineDriver({ log }).elapse(0)).toThrow(
      "a snapshot covers the compacted entries",
    );
    const beyond = { log: logOf(1, 2, 2), snapshot };
    expect(() => new MachineDriver(beyond).elapse(0)).toThrow("commitIndex <= lastIndex");
  });
});
