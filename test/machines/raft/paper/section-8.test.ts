/** Raft §8, "Client interaction", and Thesis §6.4: the first entry of a term, and reads. */
import { describe, expect, test } from "bun:test";
import { elect, MachineDriver, timing } from "../../machine-driver";
import {
  accepted,
  appendEntries,
  appendEntriesRange,
  appendsDrafts,
  applies,
  becomesLeader,
  command,
  confirmsRead,
  confirmsRound,
  declinesRead,
  hardState,
  logOf,
  noop,
  opensRound,
  persists,
  rejected,
  requestVoteReply,
  sends,
  votersUpTo,
} from "../raft-fixtures";

const readRequested = (read: number) => ({ type: "client.readRequested" as const, read });

/** Leads term 4; its first entry stands at 4 and is not committed yet. */
function newLeader(voters = 3): MachineDriver {
  const node = new MachineDriver({
    hardState: hardState(3),
    log: logOf(1, 2, 3),
    commitIndex: 2,
    voters: votersUpTo(voters),
  });
  elect(node);
  return node;
}

/** The same leader, after its first entry is committed. */
function leader(voters = 3): MachineDriver {
  const node = newLeader(voters);
  node.written(4);
  for (let peer = 2; peer <= voters; peer++) node.receive(peer, accepted({ term: 4, match: 4 }));
  return node;
}

const roundRequests = (peer: number, round: number, commit = 4) =>
  sends(peer, appendEntriesRange({ term: 4, prev: [4, 4], commit, round }));

describe("§8 the first entry of a term", () => {
  test('§8 "each leader commits a blank no-op entry into the log at the start of its term"', () => {
    const node = new MachineDriver({ hardState: hardState(3), log: logOf(1, 2, 3) });
    const { effects } = elect(node);
    expect(effects.slice(0, 2)).toEqual([becomesLeader([4, 4]), appendsDrafts([4, 4], [noop])]);
  });
});

describe('Thesis §6.4 "the leader saves its commitIndex as readIndex"', () => {
  test('§6.4 "and issues a new round of heartbeats", whose majority confirms the read', () => {
    const node = leader();
    expect(node.hear(readRequested(7))).toEqual({
      state: "leader.serving",
      effects: [opensRound(1), roundRequests(2, 1), roundRequests(3, 1)],
    });
    expect(node.receive(3, accepted({ term: 4, match: 4, round: 1 }))).toEqual({
      state: "leader.serving",
      effects: [confirmsRound(1), confirmsRead(7, 4)],
    });
    expect(node.receive(2, accepted({ term: 4, match: 4, round: 1 })).effects).toEqual([]);
  });

  test("§6.4 a cluster of five voters needs replies from two peers", () => {
    const node = leader(5);
    node.hear(readRequested(7));
    expect(node.receive(2, accepted({ term: 4, match: 4, round: 1 })).effects).toEqual([]);
    expect(node.receive(2, accepted({ term: 4, match: 4, round: 1 })).effects).toEqual([]);
    expect(node.receive(5, accepted({ term: 4, match: 4, round: 1 })).effects).toEqual([
      confirmsRound(1),
      confirmsRead(7, 4),
    ]);
  });

  test("§6.4 the read index is the commit index at the time of the request", () => {
    const node = leader();
    node.hear(readRequested(7));
    node.hear({ type: "client.proposed", commands: [command("a")] });
    node.written(5);
    expect(node.receive(2, accepted({ term: 4, match: 5, round: 1 })).effects).toEqual([
      applies(5),
      confirmsRound(1),
      confirmsRead(7, 4),
    ]);
  });

  test("§6.4 a rejection also confirms leadership", () => {
    const node = leader();
    node.hear(readRequested(7));
    const refusal = rejected({ term: 4, prev: 4, conflict: [4, null], round: 1 });
    expect(node.receive(2, refusal).effects).toEqual([
      confirmsRound(1),
      confirmsRead(7, 4),
      sends(2, appendEntriesRange({ term: 4, prev: [3, 3], range: [4, 4], commit: 4, round: 1 })),
    ]);
  });

  test("§6.4 a single voter confirms at once", () => {
    const node = new MachineDriver({ hardState: hardState(3), voters: votersUpTo(1) });
    node.persisted(4, 1);
    node.written(1);
    expect(node.hear(readRequested(7)).effects).toEqual([
      opensRound(1),
      confirmsRound(1),
      confirmsRead(7, 1),
    ]);
  });

  test("a reply to an earlier round does not confirm the read", () => {
    const node = leader();
    node.elapse(timing.heartbeatIntervalMs);
    node.hear(readRequested(7));
    expect(node.receive(2, accepted({ term: 4, match: 4, round: 1 })).effects).toEqual([
      confirmsRound(1),
    ]);
    expect(node.receive(2, accepted({ term: 4, match: 4, round: 2 })).effects).toEqual([
      confirmsRound(2),
      confirmsRead(7, 4),
    ]);
  });

  test("each read needs replies to its own round", () => {
    const node = leader();
    node.hear(readRequested(7));
    expect(node.hear(readRequested(8)).effects).toEqual([
      opensRound(2),
      roundRequests(2, 2),
      roundRequests(3, 2),
    ]);
    expect(node.receive(2, accepted({ term: 4, match: 4, round: 1 })).effects).toEqual([
      confirmsRound(1),
      confirmsRead(7, 4),
    ]);
    expect(node.receive(3, accepted({ term: 4, match: 4, round: 1 })).effects).toEqual([]);
    expect(node.receive(3, accepted({ term: 4, match: 4, round: 2 })).effects).toEqual([
      confirmsRound(2),
      confirmsRead(8, 4),
    ]);
  });

  test("§6.4 a reply to a later round confirms all earlier rounds", () => {
    const node = leader();
    node.hear(readRequested(7));
    node.hear(readRequested(8));
    expect(node.receive(2, accepted({ term: 4, match: 4, round: 2 })).effects).toEqual([
      confirmsRound(2),
      confirmsRead(7, 4),
      confirmsRead(8, 4),
    ]);
  });
});

describe('Thesis §6.4 "it waits until it has" committed "an entry from its current term"', () => {
  test("a read right after the election waits, and then opens its round", () => {
    const node = newLeader();
    expect(node.hear(readRequested(7))).toEqual({ state: "leader.serving", effects: [] });
    node.written(4);
    expect(node.receive(2, accepted({ term: 4, match: 4 }))).toEqual({
      state: "leader.serving",
      effects: [
        applies(4),
        opensRound(1),
        sends(2, appendEntriesRange({ term: 4, prev: [4, 4], commit: 4, round: 1 })),
        sends(3, appendEntriesRange({ term: 4, prev: [3, 3], commit: 4, round: 1 })),
      ],
    });
    expect(node.receive(3, accepted({ term: 4, match: 3, round: 1 })).effects).toContainEqual(
      confirmsRead(7, 4),
    );
  });

  test("a heartbeat acknowledged before that commit does not confirm the read", () => {
    const node = newLeader();
    node.hear(readRequested(7));
    node.elapse(timing.heartbeatIntervalMs);
    expect(node.receive(2, accepted({ term: 4, match: 3, round: 1 })).effects).toEqual([]);
    node.receive(3, accepted({ term: 4, match: 4, round: 1 }));
    expect(node.written(4).effects.slice(0, 2)).toEqual([applies(4), opensRound(2)]);
  });

  test("a waiting read starts when the leader's own sync commits the entry", () => {
    const node = newLeader();
    node.hear(readRequested(7));
    node.receive(2, accepted({ term: 4, match: 4 }));
    expect(node.written(4).effects.slice(0, 2)).toEqual([applies(4), opensRound(1)]);
  });
});

describe("the leader's staleness bound", () => {
  test("is confirmed only by rounds acknowledged once the term has a commit", () => {
    const node = newLeader();
    node.elapse(timing.heartbeatIntervalMs);
    expect(node.receive(2, accepted({ term: 4, match: 3, round: 1 })).effects).toEqual([]);
    node.written(4);
    node.elapse(timing.heartbeatIntervalMs);
    expect(node.receive(2, accepted({ term: 4, match: 4, round: 2 })).effects).toEqual([
      applies(4),
      confirmsRound(2),
    ]);
  });

  test("is not confirmed on a single voter before the term's first commit", () => {
    const node = new MachineDriver({ hardState: hardState(3), voters: votersUpTo(1) });
    node.persisted(4, 1);
    expect(node.elapse(timing.heartbeatIntervalMs).effects).toEqual([opensRound(1)]);
    node.written(1);
    expect(node.elapse(timing.heartbeatIntervalMs).effects).toEqual([
      opensRound(2),
      confirmsRound(2),
    ]);
  });
});

describe("§8 reads and non-leaders", () => {
  test("§8 non-leaders decline reads immediately", () => {
    const follower = new MachineDriver({ log: logOf(1) });
    expect(follower.hear(readRequested(7))).toEqual({
      state: "follower.awaiting",
      effects: [declinesRead(7)],
    });
  });

  test("§8 a leader that steps down declines pending reads", () => {
    const node = leader();
    node.hear(readRequested(7));
    node.hear(readRequested(8));
    expect(node.receive(2, requestVoteReply(9, false))).toEqual({
      state: "follower.awaiting",
      effects: [persists(9), declinesRead(7), declinesRead(8), { type: "stepDown" }],
    });
  });

  test("§8 a follower's reply carries the latest round that it received", () => {
    const node = new MachineDriver({ hardState: hardState(3), log: logOf(3) });
    expect(node.receive(2, appendEntries({ term: 3, prev: [1, 3], round: 41 })).effects).toEqual([
      sends(2, accepted({ term: 3, match: 1, round: 41 })),
    ]);
    // A delayed message does not lower the round.
    expect(node.receive(2, appendEntries({ term: 3, prev: [1, 3], round: 40 })).effects).toEqual([
      sends(2, accepted({ term: 3, match: 1, round: 41 })),
    ]);
    // Round numbers restart with a new leader.
    expect(node.receive(3, appendEntries({ term: 4, prev: [1, 3], round: 1 })).effects).toEqual([
      persists(4),
      sends(3, accepted({ term: 4, match: 1, round: 1 })),
    ]);
  });
});
