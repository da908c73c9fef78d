/**
 * An extension of the paper: a founding member with only its initial state may have lost its disk.
 * A majority of such members could start the cluster over and lose all committed entries.
 */
import { describe, expect, test } from "bun:test";
import { emptyLogAfter } from "../../../src/machines/raft/log-shape";
import type { RaftEffect } from "../../../src/machines/raft/types";
import type { OutgoingRaftMessage } from "../../../src/model/messages";
import { nodeId, term } from "../../../src/model/types";
import { campaign, MachineDriver, preCampaign } from "../machine-driver";
import {
  appendRun,
  diskOf,
  hardState,
  logOf,
  persists,
  preVote,
  preVoteReply,
  requestVote,
  requestVoteReply,
  sends,
  snapshotAt,
  votersUpTo,
} from "./raft-fixtures";

const unbound = votersUpTo(3, () => false);

describe("a founding member with an empty log", () => {
  const blank = () => {
    const node = new MachineDriver({ voters: unbound });
    node.meet(2, { last: [5, 2] });
    return node;
  };

  /** The candidate has no disk bindings. */
  const requestsBothVotes = (message: OutgoingRaftMessage): RaftEffect[] =>
    [2, 3].map((to) => ({ type: "send", to: nodeId(to), message }));

  test("denies its vote to a candidate whose log is behind a connected peer's", () => {
    const node = blank();
    expect(node.receive(3, preVote(3, [4, 2])).effects).toEqual([sends(3, preVoteReply(0, false))]);
    expect(node.receive(3, requestVote(3, [4, 2])).effects).toEqual([
      persists(3),
      sends(3, requestVoteReply(3, false)),
    ]);
  });

  test("votes for a candidate that is as up to date as all connected peers", () => {
    expect(blank().receive(3, preVote(3, [5, 2])).effects).toEqual([
      sends(3, preVoteReply(3, true)),
    ]);
    const alone = blank();
    alone.lose(2);
    expect(alone.receive(3, preVote(3, [4, 2])).effects).toEqual([sends(3, preVoteReply(3, true))]);
  });

  test("votes for a candidate whose configuration binds it to its current disk", () => {
    const byThis = { voterDisk: diskOf(1) };
    const byAnother = { voterDisk: diskOf(9) };
    const denied = [sends(3, preVoteReply(0, false))];
    expect(blank().receive(3, preVote(3, [4, 2], byAnother)).effects).toEqual(denied);
    expect(blank().receive(3, preVote(3, [4, 2], byThis)).effects).toEqual([
      sends(3, preVoteReply(3, true)),
    ]);
    expect(blank().receive(3, requestVote(3, [4, 2], byThis)).effects).toEqual([
      persists(3),
      persists(3, 3),
      sends(3, requestVoteReply(3, true)),
    ]);
  });

  test("cannot win an election while a connected peer has a newer log", () => {
    const node = blank();
    expect(preCampaign(node)).toEqual({
      state: "preCandidate",
      effects: requestsBothVotes(preVote(1, [0, 0])),
    });
    const undisturbed = { state: "preCandidate", effects: [] };
    expect(node.receive(3, preVoteReply(1, true))).toEqual(undisturbed);
    expect(node.context).toMatchObject({ currentTerm: 0, votedFor: null });
    expect(node.lose(2)).toEqual({
      state: "candidate",
      effects: [persists(1, 1), ...requestsBothVotes(requestVote(1, [0, 0]))],
    });
  });

  test("does not count its own vote after a peer with a newer log connects", () => {
    const node = new MachineDriver({ voters: unbound });
    campaign(node);
    node.persisted(1, 1);
    node.meet(2, { last: [5, 2] });
    const waiting = { state: "candidate", effects: [] };
    expect(node.receive(3, requestVoteReply(1, true))).toEqual(waiting);
    expect(node.context).toMatchObject({ currentTerm: 1, votedFor: 1, leadership: null });
  });

  test("compares only with its own log once it holds entries", () => {
    const node = new MachineDriver({ voters: unbound, hardState: hardState(1), log: logOf(1) });
    node.meet(2, { last: [5, 2] });
    expect(node.receive(3, preVote(3, [1, 1])).effects).toEqual([sends(3, preVoteReply(3, true))]);
  });

  describe("a founding member restored from a backup", () => {
    const backup = snapshotAt([1000, 1]);
    const restored = ({ log = emptyLogAfter(backup), voters = unbound } = {}) => {
      const node = new MachineDriver({ voters, hardState: hardState(1), snapshot: backup, log });
      node.meet(2, { last: [1005, 2] });
      return node;
    };
    const granted = [sends(3, preVoteReply(3, true))];
    const denied = [sends(3, preVoteReply(1, false))];

    test("denies its vote to a candidate whose log is behind a connected peer's", () => {
      expect(restored().receive(3, preVote(3, [1000, 1])).effects).toEqual(denied);
      expect(restored().receive(3, preVote(3, [1004, 2])).effects).toEqual(denied);
      expect(restored().receive(3, preVote(3, [1005, 2])).effects).toEqual(granted);
    });

    test("follows the standard voting rules among members restored from the same backup", () => {
      const node = restored();
      node.lose(2);
      node.meet(2, { last: [1000, 1] });
      expect(node.receive(3, preVote(3, [1000, 1])).effects).toEqual(granted);
    });

    test("stops comparing with peers once it holds an entry or has disk bindings", () => {
      const log = appendRun(emptyLogAfter(backup), { term: term(1), byteLengths: [10] });
      expect(restored({ log }).receive(3, preVote(3, [1001, 1])).effects).toEqual(granted);
      expect(restored({ voters: votersUpTo(3) }).receive(3, preVote(3, [1000, 1])).effects).toEqual(
        granted,
      );
    });
  });
});
