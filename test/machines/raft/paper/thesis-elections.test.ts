/** Ongaro's thesis on elections: pre-vote (§9.6), leases (§4.2.3), check-quorum (§6.2). */
import { describe, expect, test } from "bun:test";
import { FIRST_REPLY_CHECKS_MAX } from "../../../../src/machines/raft/policy/slow-elections";
import { campaign, elect, MachineDriver, preCampaign, timing } from "../../machine-driver";
import {
  accepted,
  appendEntries,
  hardState,
  logOf,
  persists,
  preVote,
  preVoteReply,
  rejected,
  requestVote,
  requestVoteReply,
  sends,
  stepsDown,
  votersUpTo,
} from "../raft-fixtures";

const grown = { hardState: hardState(3), log: logOf(1, 2, 3) };
const last = [3, 3] as const;

describe('Thesis §9.6 a candidate "only increments its term" once it knows it can win', () => {
  test("§9.6 a majority of pre-votes starts the election", () => {
    const node = new MachineDriver({ ...grown, voters: votersUpTo(5) });
    preCampaign(node);
    expect(node.receive(2, preVoteReply(4, true))).toEqual({ state: "preCandidate", effects: [] });
    expect(node.receive(2, preVoteReply(4, true)).state).toBe("preCandidate");
    expect(node.receive(3, preVoteReply(3, false)).state).toBe("preCandidate");
    expect(node.receive(4, preVoteReply(4, true)).state).toBe("candidate");
  });

  test("§9.6 the term never increases without a majority of pre-votes", () => {
    const node = new MachineDriver(grown);
    for (let round = 0; round < 20; round++) {
      expect(preCampaign(node).effects).toEqual([
        sends(2, preVote(4, last)),
        sends(3, preVote(4, last)),
      ]);
    }
    expect(node.context).toMatchObject({ currentTerm: 3, votedFor: null });
  });

  test("§9.6 granting a pre-vote changes neither term, vote nor timer", () => {
    const granting = new MachineDriver(grown);
    const undisturbed = new MachineDriver(grown);
    granting.elapse(700);
    const before = granting.context;
    expect(granting.receive(2, preVote(9, last))).toEqual({
      state: "follower.awaiting",
      effects: [sends(2, preVoteReply(9, true))],
    });
    expect(granting.receive(3, preVote(9, last)).effects).toEqual([
      sends(3, preVoteReply(9, true)),
    ]);
    expect(granting.context).toEqual(before);
    preCampaign(granting);
    preCampaign(undisturbed);
    expect(granting.nowMs).toBe(undisturbed.nowMs);
  });

  test("§9.6 a pre-candidate and a candidate grant each other's pre-votes", () => {
    const node = new MachineDriver(grown);
    preCampaign(node);
    expect(node.receive(2, preVote(4, last)).effects).toEqual([sends(2, preVoteReply(4, true))]);
    const candidate = new MachineDriver(grown);
    campaign(candidate);
    expect(candidate.receive(2, preVote(5, last))).toEqual({
      state: "candidate",
      effects: [sends(2, preVoteReply(5, true))],
    });
  });

  test("an outdated pre-vote is denied with the current term, which the sender adopts", () => {
    const voter = new MachineDriver({ ...grown, hardState: hardState(7) });
    expect(voter.receive(2, preVote(7, last)).effects).toEqual([sends(2, preVoteReply(7, false))]);
    const candidate = new MachineDriver(grown);
    preCampaign(candidate);
    expect(candidate.receive(2, preVoteReply(7, false))).toEqual({
      state: "follower.awaiting",
      effects: [persists(7)],
    });
    expect(preCampaign(candidate).effects).toEqual([
      sends(2, preVote(8, last)),
      sends(3, preVote(8, last)),
    ]);
  });

  test("a node with a longer log and lower term wins over one with a shorter log", () => {
    const long = new MachineDriver({ id: 1, hardState: hardState(3), log: logOf(1, 2, 3) });
    const short = new MachineDriver({ id: 2, hardState: hardState(8), log: logOf(1) });
    preCampaign(short);
    // The short one cannot win, and its attempt leaves the long one's term alone.
    expect(long.receive(2, preVote(9, [1, 1])).effects).toEqual([sends(2, preVoteReply(3, false))]);
    preCampaign(long);
    expect(short.receive(1, preVote(4, last)).effects).toEqual([sends(1, preVoteReply(8, false))]);
    long.receive(2, preVoteReply(8, false));
    preCampaign(long);
    expect(short.receive(1, preVote(9, last)).effects).toEqual([sends(1, preVoteReply(9, true))]);
    expect(long.receive(2, preVoteReply(9, true)).state).toBe("candidate");
  });

  test("a delayed pre-vote counts neither as a vote nor in a later round", () => {
    const node = new MachineDriver({ ...grown, voters: votersUpTo(5) });
    campaign(node);
    expect(node.receive(4, preVoteReply(4, true))).toEqual({ state: "candidate", effects: [] });
    expect(node.context.election?.granted.size).toBe(0);
    node.persisted(4, 1);
    preCampaign(node);
    expect(node.receive(4, preVoteReply(4, true))).toEqual({ state: "preCandidate", effects: [] });
    expect(node.receive(5, preVoteReply(4, true)).state).toBe("preCandidate");
    expect(node.context.election?.granted.size).toBe(1);
  });

  test("leaders and followers ignore pre-vote replies", () => {
    const leader = new MachineDriver(grown);
    elect(leader);
    expect(leader.receive(3, preVoteReply(5, true))).toEqual({
      state: "leader.serving",
      effects: [],
    });
    const follower = new MachineDriver(grown);
    expect(follower.receive(3, preVoteReply(4, true))).toEqual({
      state: "follower.awaiting",
      effects: [],
    });
  });

  test("§9.6 a message from a leader ends the pre-vote, even if the logs differ", () => {
    const node = new MachineDriver(grown);
    preCampaign(node);
    expect(node.receive(2, appendEntries({ term: 3, prev: last, round: 5 }))).toEqual({
      state: "follower.leased",
      effects: [sends(2, accepted({ term: 3, match: 3, round: 5 }))],
    });
    preCampaign(node);
    expect(node.receive(2, appendEntries({ term: 3, prev: [9, 3] }))).toEqual({
      state: "follower.leased",
      effects: [sends(2, rejected({ term: 3, prev: 9, conflict: [4, null] }))],
    });
    expect(node.context.election).toBeNull();
  });

  test("a late denial does not elect a pre-candidate", () => {
    const node = new MachineDriver();
    campaign(node);
    node.persisted(1, 1);
    preCampaign(node);
    expect(node.receive(2, requestVoteReply(1, false)).state).toBe("preCandidate");
    expect(node.receive(3, requestVoteReply(1, true)).state).toBe("leader.serving");
  });
});

describe("Thesis §4.2.3 the leader lease", () => {
  const challenges = [preVote(4, last), requestVote(4, last)];

  test("§4.2.3 makes a follower drop PreVote and RequestVote without changing its term", () => {
    const node = new MachineDriver(grown);
    node.receive(2, appendEntries({ term: 3, prev: last }));
    for (const challenge of challenges) {
      expect(node.receive(3, challenge)).toEqual({ state: "follower.leased", effects: [] });
    }
    expect(node.context.currentTerm as number).toBe(3);
  });

  test("§4.2.3 expires after the minimum election timeout", () => {
    const node = new MachineDriver(grown);
    node.receive(2, appendEntries({ term: 3, prev: last }));
    expect(node.elapse(timing.electionTimeoutMs - 1).state).toBe("follower.leased");
    expect(node.elapse(1).state).toBe("follower.awaiting");
    expect(node.receive(3, preVote(4, last)).effects).toEqual([sends(3, preVoteReply(4, true))]);
    expect(node.receive(3, requestVote(4, last)).effects).toEqual([
      persists(4),
      persists(4, 3),
      sends(3, requestVoteReply(4, true)),
    ]);
  });

  test("§4.2.3 ends when the term changes", () => {
    const node = new MachineDriver(grown);
    node.receive(2, appendEntries({ term: 3, prev: last }));
    expect(node.receive(3, requestVoteReply(4, false)).state).toBe("follower.awaiting");
    expect(node.receive(3, preVote(5, last)).effects).toEqual([sends(3, preVoteReply(5, true))]);
  });

  test("§4.2.3 also applies to the leader itself", () => {
    const node = new MachineDriver(grown);
    elect(node);
    for (const challenge of [preVote(9, last), requestVote(9, last)]) {
      expect(node.receive(3, challenge)).toEqual({ state: "leader.serving", effects: [] });
    }
  });

  test("§4.2.3 does not block an election for a leadership transfer", () => {
    const node = new MachineDriver(grown);
    node.receive(2, appendEntries({ term: 3, prev: last }));
    expect(node.receive(3, requestVote(4, last, { transfer: true }))).toEqual({
      state: "follower.awaiting",
      effects: [persists(4), persists(4, 3), sends(3, requestVoteReply(4, true))],
    });
  });

  test("does not apply to a pre-candidate", () => {
    const node = new MachineDriver(grown);
    node.receive(2, appendEntries({ term: 3, prev: last }));
    preCampaign(node);
    expect(node.context.leaderId).toBeNull();
    expect(node.receive(3, preVote(4, last)).effects).toEqual([sends(3, preVoteReply(4, true))]);
    expect(node.receive(3, requestVote(4, last)).state).toBe("follower.awaiting");
  });
});

describe('Thesis §6.2 a leader "steps down if an election timeout elapses" in silence', () => {
  test("§6.2 steps down in the same term if no peer replies", () => {
    const node = new MachineDriver(grown);
    elect(node);
    const graceMs = FIRST_REPLY_CHECKS_MAX * timing.electionTimeoutMs;
    expect(node.elapse(graceMs - 1).state).toBe("leader.serving");
    const { state, effects } = node.elapse(1);
    expect(state).toBe("follower.awaiting");
    expect(effects.at(-1)).toEqual(stepsDown);
    expect(node.context).toMatchObject({ currentTerm: 4, votedFor: 1, leaderId: null });
    expect(node.replicated).toEqual([]);
  });

  test("§6.2 remains leader while one of two peers replies", () => {
    const node = new MachineDriver(grown);
    elect(node);
    for (let check = 0; check < 5; check++) {
      node.receive(3, rejected({ term: 4, prev: 9, conflict: [1, null] }));
      expect(node.elapse(timing.electionTimeoutMs).state).toBe("leader.serving");
    }
    expect(node.elapse(timing.electionTimeoutMs).state).toBe("follower.awaiting");
  });

  test("§6.2 needs replies from two distinct peers with five voters", () => {
    const node = new MachineDriver({ ...grown, voters: votersUpTo(5) });
    elect(node);
    node.receive(2, accepted({ term: 4, match: 3 }));
    node.receive(5, accepted({ term: 4, match: 3 }));
    expect(node.elapse(timing.electionTimeoutMs).state).toBe("leader.serving");
    node.receive(2, accepted({ term: 4, match: 3 }));
    node.receive(2, accepted({ term: 4, match: 4 }));
    expect(node.elapse(timing.electionTimeoutMs).state).toBe("follower.awaiting");
  });

  test("§6.2 a single voter is its own majority", () => {
    const node = new MachineDriver({ ...grown, voters: votersUpTo(1) });
    node.persisted(4, 1);
    node.written(node.context.log.lastIndex);
    expect(node.elapse(10 * timing.electionTimeoutMs).state).toBe("leader.serving");
  });

  test("leaves a slow disk of its own to the progress monitor", () => {
    const node = new MachineDriver(grown);
    elect(node);
    for (let check = 0; check < 20; check++) {
      node.receive(3, rejected({ term: 4, prev: 9, conflict: [1, null] }));
      expect(node.elapse(timing.electionTimeoutMs).state).toBe("leader.serving");
    }
  });
});
