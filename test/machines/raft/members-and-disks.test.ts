/**
 * An extension of the paper: each member id is bound to the disk that stores its votes and log.
 * These tests cover which votes and replies count, which messages are ignored, and what an unbound
 * node may do.
 */
import { describe, expect, test } from "bun:test";
import { becomeLeader } from "../../../src/machines/raft/leadership";
import type { RaftMessage } from "../../../src/model/messages";
import {
  type Configuration,
  diskId,
  initialConfiguration,
  logIndex,
  term,
} from "../../../src/model/types";
import { campaign, elect, MachineDriver, preCampaign, timing } from "../machine-driver";
import {
  accepted,
  appendEntries,
  appendEntriesRange,
  applies,
  diskOf,
  entriesFrom,
  entryAt,
  persists,
  preVote,
  preVoteReply,
  rejected,
  requestVote,
  requestVoteReply,
  sends,
  stepsDown,
  timeoutNow,
  votersUpTo,
} from "./raft-fixtures";

const unbound = votersUpTo(3, () => false);
const boundUpTo = (last: number) => votersUpTo(3, (id) => id <= last);
/** The identity of a member that returns with a replaced disk. */
const wiped = { disk: diskId("replaced") };

/** A follower of node 2 in term 1, whose log binds `bound` in its only entry, not yet committed. */
function holding(bound: Configuration, id = 1): MachineDriver {
  const node = new MachineDriver({ id, voters: unbound });
  node.receive(2, appendEntries({ term: 1, prev: [0, 0], entries: [entryAt([1, 1], bound)] }));
  node.written(1);
  return node;
}
const commitBinding = (node: MachineDriver) =>
  node.receive(2, appendEntries({ term: 1, prev: [1, 1], commit: 1 }));

describe("an uncommitted disk binding", () => {
  test("excludes the pre-votes and votes of a replaced disk", () => {
    const node = holding(boundUpTo(3));
    preCampaign(node);
    expect(node.receive(3, preVoteReply(2, true), wiped).state).toBe("preCandidate");
    expect(node.receive(3, preVoteReply(2, true)).state).toBe("candidate");
    node.persisted(2, 1);
    expect(node.receive(3, requestVoteReply(2, true), wiped).state).toBe("candidate");
    expect(node.receive(3, requestVoteReply(2, true)).state).toBe("leader.serving");
  });

  test("excludes the acknowledgements of a replaced disk", () => {
    const node = holding(boundUpTo(3));
    elect(node);
    node.written(2);
    expect(node.receive(3, accepted({ term: 2, match: 2 }), wiped).effects).toEqual([]);
    expect(node.context.leadership).toMatchObject({ responded: new Set(), matchIndex: new Map() });
    expect(node.receive(3, accepted({ term: 2, match: 2 })).effects).toEqual([applies(2)]);
  });

  test("lets unbound voters count with any disk", () => {
    const node = holding(boundUpTo(2));
    campaign(node);
    node.persisted(2, 1);
    expect(node.receive(3, requestVoteReply(2, true), wiped).state).toBe("leader.serving");
  });

  test("stops applying once its entry is overwritten", () => {
    const node = holding(boundUpTo(3));
    node.receive(2, appendEntries({ term: 2, prev: [0, 0], entries: entriesFrom(1, 2) }));
    campaign(node);
    node.persisted(3, 1);
    expect(node.receive(3, requestVoteReply(3, true), wiped).state).toBe("leader.serving");
  });
});

describe("a peer whose disk contradicts a committed binding", () => {
  const messages: readonly RaftMessage[] = [
    preVote(9, [9, 9]),
    preVoteReply(9, false),
    requestVote(9, [9, 9], { transfer: true }),
    requestVoteReply(9, false),
    appendEntries({ term: 9, prev: [1, 1], round: 1 }),
    accepted({ term: 9, match: 1 }),
    timeoutNow(9),
  ];
  for (const message of messages) {
    test(`cannot raise the term with ${message.type}`, () => {
      const node = holding(boundUpTo(3));
      commitBinding(node);
      node.elapse(timing.electionTimeoutMs);
      const before = node.context;
      expect(node.receive(3, message, wiped)).toEqual({ state: "follower.awaiting", effects: [] });
      expect(node.context).toEqual(before);
      // The member's bound disk is still accepted.
      const { state, effects } = node.receive(3, message);
      expect(state !== "follower.awaiting" || effects.length > 0).toBe(true);
    });
  }

  test("cannot rewind replication with a rejection", () => {
    const node = holding(boundUpTo(3));
    commitBinding(node);
    elect(node);
    const refusal = rejected({ term: 2, prev: 1, conflict: [1, null] });
    expect(node.receive(3, refusal, wiped)).toEqual({ state: "leader.serving", effects: [] });
    expect(node.receive(3, refusal).effects).toEqual([
      sends(3, appendEntriesRange({ term: 2, prev: [0, 0], range: [1, 2], commit: 1 })),
    ]);
  });

  test("is processed but not counted while the binding is uncommitted", () => {
    const node = holding(boundUpTo(3));
    expect(node.receive(3, requestVoteReply(9, false), wiped).effects).toEqual([persists(9)]);
  });
});

describe("a node without a valid disk binding", () => {
  /** Node 3, in a cluster that has bound the other two. */
  const uncounted = () => {
    const node = holding(boundUpTo(2), 3);
    commitBinding(node);
    return node;
  };

  test("does not campaign, even after TimeoutNow", () => {
    const node = uncounted();
    const silent = { state: "follower.awaiting", effects: [] };
    expect(node.elapse(20 * timing.electionTimeoutMs)).toEqual(silent);
    expect(node.receive(2, timeoutNow(1))).toEqual(silent);
  });

  test("grants no vote or pre-vote", () => {
    const node = uncounted();
    node.elapse(timing.electionTimeoutMs);
    expect(node.receive(2, preVote(2, [9, 9])).effects).toEqual([sends(2, preVoteReply(1, false))]);
    expect(node.receive(2, requestVote(2, [9, 9])).effects).toEqual([
      persists(2),
      sends(2, requestVoteReply(2, false)),
    ]);
  });

  test("stops voting when its binding is overwritten", () => {
    const node = uncounted();
    const binding = entryAt([2, 1], boundUpTo(3));
    node.receive(2, appendEntries({ term: 1, prev: [1, 1], entries: [binding], commit: 1 }));
    node.receive(1, appendEntries({ term: 2, prev: [1, 1], entries: entriesFrom(2, 2) }));
    node.elapse(timing.electionTimeoutMs);
    expect(node.receive(1, preVote(3, [9, 9])).effects).toEqual([sends(1, preVoteReply(2, false))]);
  });

  test("does not vote if its id is bound to another disk", () => {
    const others = initialConfiguration(
      votersUpTo(3).voters.map((member) =>
        member.id === 3 ? { ...member, diskId: wiped.disk } : member,
      ),
    );
    const node = holding(others, 3);
    expect(node.elapse(20 * timing.electionTimeoutMs).effects).toEqual([]);
    expect(node.receive(2, preVote(2, [9, 9])).effects).toEqual([sends(2, preVoteReply(1, false))]);
  });

  test("follows a leader, and votes once its binding is in its log", () => {
    const node = uncounted();
    node.elapse(timing.electionTimeoutMs);
    expect(node.receive(1, preVote(2, [2, 1])).effects).toEqual([sends(1, preVoteReply(1, false))]);
    const binding = entryAt([2, 1], boundUpTo(3));
    node.receive(2, appendEntries({ term: 1, prev: [1, 1], entries: [binding], commit: 1 }));
    expect(node.written(2).effects).toEqual([sends(2, accepted({ term: 1, match: 2 }))]);
    node.elapse(timing.electionTimeoutMs);
    expect(node.receive(1, preVote(2, [2, 1])).effects).toEqual([sends(1, preVoteReply(2, true))]);
    expect(elect(node).state).toBe("leader.serving");
  });

  test("takes part in elections until any binding is committed", () => {
    const node = holding(boundUpTo(2), 3);
    node.elapse(timing.electionTimeoutMs);
    expect(node.receive(2, preVote(2, [1, 1])).effects).toEqual([sends(2, preVoteReply(2, true))]);
    expect(elect(node).state).toBe("leader.serving");
  });

  test("fails an assertion if it becomes leader", () => {
    expect(() => becomeLeader(uncounted().context)).toThrow("only a voter that counts can lead");
  });
});

describe("the quorum check (Thesis §6.2)", () => {
  const leader = () => {
    const node = holding(boundUpTo(2));
    commitBinding(node);
    elect(node);
    // The first successful check ends a new leader's grace period.
    answerFrom(node, 2);
    node.elapse(timing.electionTimeoutMs);
    return node;
  };
  const answerFrom = (node: MachineDriver, peer: number) =>
    node.receive(peer, accepted({ term: 2, match: 2 }));

  test("does not count replies from an unbound peer", () => {
    const node = leader();
    answerFrom(node, 3);
    const { state, effects } = node.elapse(timing.electionTimeoutMs);
    expect(state).toBe("follower.awaiting");
    expect(effects.at(-1)).toEqual(stepsDown);
  });

  test("counts replies from a bound peer", () => {
    const node = leader();
    answerFrom(node, 2);
    expect(node.elapse(timing.electionTimeoutMs).state).toBe("leader.serving");
  });

  test("counts replies from a bound peer that is recovering lost entries", () => {
    const node = leader();
    node.receive(2, accepted({ term: 2, match: 1, counts: false }));
    expect(node.elapse(timing.electionTimeoutMs).state).toBe("leader.serving");
    expect(node.context.commitIndex as number).toBe(1);
  });
});

describe("a voter that has not received its own binding yet", () => {
  /** Has committed bindings for nodes 2 and 3, but has not received its own. */
  const unaware = () => {
    const node = new MachineDriver({ id: 1, voters: unbound });
    const bound = votersUpTo(3, (id) => id > 1);
    node.receive(2, appendEntries({ term: 1, prev: [0, 0], entries: [entryAt([1, 1], bound)] }));
    node.written(1);
    node.receive(2, appendEntries({ term: 1, prev: [1, 1], commit: 1 }));
    node.elapse(timing.electionTimeoutMs);
    return node;
  };
  const last = [5, 1] as const;

  test("votes for a candidate whose configuration binds its current disk", () => {
    const node = unaware();
    const known = { voterDisk: diskOf(1) };
    expect(node.receive(3, preVote(2, last, known)).effects).toEqual([
      sends(3, preVoteReply(2, true)),
    ]);
    expect(node.receive(3, requestVote(2, last, known)).effects).toEqual([
      persists(2),
      persists(2, 3),
      sends(3, requestVoteReply(2, true)),
    ]);
  });

  test("denies a candidate that has no binding for it, or a different one", () => {
    for (const voterDisk of [null, diskId("before it was replaced")]) {
      const node = unaware();
      expect(node.receive(3, preVote(2, last, { voterDisk })).effects).toEqual([
        sends(3, preVoteReply(1, false)),
      ]);
    }
  });

  test("denies a candidate whose log is behind its own", () => {
    const node = unaware();
    const known = { voterDisk: diskOf(1) };
    expect(node.receive(3, preVote(2, [0, 0], known)).effects).toEqual([
      sends(3, preVoteReply(1, false)),
    ]);
  });

  test("does not campaign", () => {
    const node = unaware();
    expect(node.elapse(5 * timing.electionTimeoutMs).state).toBe("follower.awaiting");
  });
});

test("a node that has lost entries denies its vote, even if the candidate names its disk", () => {
  const node = new MachineDriver({ lostEntries: { upTo: logIndex(2), inTerm: term(1) } });
  const { effects } = node.receive(2, requestVote(2, [1, 1], { voterDisk: diskOf(1) }));
  expect(effects).toContainEqual(sends(2, requestVoteReply(2, false)));
});
