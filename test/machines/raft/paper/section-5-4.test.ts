/** Raft §5.4, "Safety": the election restriction and the commit rule. */
import { describe, expect, test } from "bun:test";
import { elect, MachineDriver } from "../../machine-driver";
import {
  type At,
  accepted,
  applies,
  command,
  hardState,
  logOf,
  persists,
  preVote,
  preVoteReply,
  requestVote,
  requestVoteReply,
  sends,
  votersUpTo,
} from "../raft-fixtures";

describe('§5.4.1 "the voter denies its vote if its own log is more up-to-date"', () => {
  /** The voter's log ends at index 3 in term 2. */
  const candidates: readonly (readonly [why: string, last: At, isGranted: boolean])[] = [
    ["the same end", [3, 2], true],
    ["the same last term, a longer log", [4, 2], true],
    ["the same last term, a shorter log", [2, 2], false],
    ["a later last term, a longer log", [4, 3], true],
    ["a later last term, a shorter log", [1, 3], true],
    ["an earlier last term, a longer log", [9, 1], false],
    ["an empty log", [0, 0], false],
  ];
  for (const [why, last, isGranted] of candidates) {
    const word = isGranted ? "elects" : "denies";

    test(`§5.4.1 a follower ${word} a candidate with ${why}`, () => {
      const node = new MachineDriver({ hardState: hardState(3), log: logOf(1, 1, 2) });
      const answer = sends(2, requestVoteReply(4, isGranted));
      expect(node.receive(2, requestVote(4, last))).toEqual({
        state: "follower.awaiting",
        effects: isGranted ? [persists(4), persists(4, 2), answer] : [persists(4), answer],
      });
      expect(node.context.votedFor as number | null).toBe(isGranted ? 2 : null);
    });

    test(`§5.4.1 a pre-vote ${word} a candidate with ${why}`, () => {
      const node = new MachineDriver({ hardState: hardState(3), log: logOf(1, 1, 2) });
      expect(node.receive(2, preVote(4, last))).toEqual({
        state: "follower.awaiting",
        effects: [sends(2, preVoteReply(isGranted ? 4 : 3, isGranted))],
      });
    });
  }

  test("§5.4.1 the comparison includes entries that are not durable yet", () => {
    const node = new MachineDriver({ hardState: hardState(3), log: logOf(1, 1) });
    elect(node);
    node.receive(2, requestVoteReply(5, false));
    expect(node.receive(3, requestVote(5, [2, 1])).effects).toEqual([
      sends(3, requestVoteReply(5, false)),
    ]);
  });
});

describe("§5.4.2 only entries of the leader's current term “are committed by counting”", () => {
  /** Leads term 4 with an entry of term 2 before its own. */
  const leader = () => {
    const node = new MachineDriver({
      hardState: hardState(3),
      log: logOf(1, 2),
      voters: votersUpTo(5),
    });
    elect(node);
    node.written(3);
    return node;
  };

  test("an earlier term's entry is not committed, however many hold it (figure 8)", () => {
    const node = leader();
    for (const peer of [2, 3, 4, 5]) {
      expect(node.receive(peer, accepted({ term: 4, match: 2 })).effects).not.toContainEqual(
        applies(2),
      );
    }
    expect(node.context.commitIndex as number).toBe(0);
  });

  test("an entry of an earlier term is committed with the first one of this term", () => {
    const node = leader();
    for (const peer of [2, 3, 4, 5]) node.receive(peer, accepted({ term: 4, match: 2 }));
    node.receive(2, accepted({ term: 4, match: 3 }));
    expect(node.context.commitIndex as number).toBe(0);
    expect(node.receive(3, accepted({ term: 4, match: 3 })).effects).toContainEqual(applies(3));
  });

  test("a local sync or a proposal alone does not commit an earlier term's entry", () => {
    const node = leader();
    for (const peer of [2, 3]) node.receive(peer, accepted({ term: 4, match: 2 }));
    node.hear({ type: "client.proposed", commands: [command("a")] });
    expect(node.written(4)).toEqual({ state: "leader.serving", effects: [] });
    expect(node.receive(2, accepted({ term: 4, match: 4 })).effects).toEqual([]);
    expect(node.context.commitIndex as number).toBe(0);
  });
});
