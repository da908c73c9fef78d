/** Thesis §4, "Cluster membership changes": one server at a time. */
import { describe, expect, test } from "bun:test";
import { type Configuration, diskId, nodeId } from "../../../../src/model/types";
import { campaign, elect, MachineDriver, timing } from "../../machine-driver";
import {
  adding,
  appended,
  check,
  declined,
  draft,
  leaderOf,
  learner,
  promoting,
  refusalOf,
  removing,
  requestChange,
  three,
  withLearner,
} from "../member-fixtures";
import {
  accepted,
  appendEntries,
  appendsDrafts,
  applies,
  confirmsRead,
  declinesProposals,
  diskOf,
  entriesFrom,
  entryAt,
  hardState,
  preVote,
  preVoteReply,
  requestVote,
  requestVoteReply,
  sends,
  stepsDown,
  timeoutNow,
  votersUpTo,
} from "../raft-fixtures";

describe("Thesis §4.1 a change takes effect as soon as it is appended", () => {
  test("a new node joins as a learner that receives the log and does not vote", () => {
    const node = leaderOf(three);
    const wanted = { ...three, learners: [learner(4, { bound: false })] };
    const { effects } = requestChange(node, adding(4));
    expect(effects).toContainEqual(appendsDrafts([2, 1], [draft(wanted)]));
    expect(effects).toContainEqual(appended(2));
    expect(node.replicated).toContain(4);
    node.written(2);
    expect(node.receive(4, accepted({ term: 1, match: 2 })).effects).toEqual([]);
    expect(node.receive(2, accepted({ term: 1, match: 2 })).effects).toContainEqual(applies(2));
  });

  test("a removed voter receives no entries and no longer counts", () => {
    const node = leaderOf(votersUpTo(4));
    requestChange(node, removing(4));
    expect(node.replicated).toEqual([2, 3]);
    node.written(2);
    // Two of three are a majority; before, it took three of four.
    expect(node.receive(2, accepted({ term: 1, match: 2 })).effects).toContainEqual(applies(2));
    const { matchIndex } = node.context.leadership ?? {};
    expect([...(matchIndex?.keys() ?? [])].map(Number).sort()).toEqual([2, 3]);
  });

  test("a follower uses its latest configuration and reverts if that entry is overwritten", () => {
    const node = new MachineDriver({ id: 2, voters: three });
    const entry = entryAt([1, 1], votersUpTo(5));
    node.receive(1, appendEntries({ term: 1, prev: [0, 0], entries: [entry] }));
    expect(node.context.configurations.at(-1)?.configuration.voters).toHaveLength(5);
    node.receive(3, appendEntries({ term: 2, prev: [0, 0], entries: entriesFrom(1, 2) }));
    expect(node.context.configurations.at(-1)?.configuration.voters).toHaveLength(3);
  });
});

describe("Thesis §4.1, Ongaro 2015: a membership change is refused", () => {
  test("before the leader has committed in its term", () => {
    const node = new MachineDriver({ voters: three });
    elect(node);
    expect(refusalOf(node, adding(4))).toEqual(declined("not_ready", "its own term"));
  });

  test("while another change is uncommitted", () => {
    const node = leaderOf(three);
    requestChange(node, adding(4));
    expect(refusalOf(node, adding(5))).toEqual(declined("change_under_way", "entry 2"));
    node.written(2);
    node.receive(2, accepted({ term: 1, match: 2 }));
    expect(requestChange(node, adding(5)).effects).toContainEqual(appended(3));
  });

  test("on a non-leader and during a leadership transfer", () => {
    const follower = new MachineDriver({ voters: three });
    expect(refusalOf(follower, adding(4)).code).toBe("not_leader");
    const node = leaderOf(three);
    node.meet(2);
    node.hear({ type: "transfer.requested", to: null });
    expect(refusalOf(node, adding(4)).code).toBe("not_leader");
  });
});

describe("Thesis §4.2.1 a learner is promoted once it keeps up", () => {
  test("a round that finishes within an election timeout promotes it", () => {
    const node = leaderOf(withLearner);
    check(node, { 2: 1, 4: 0 });
    const { effects } = check(node, { 2: 1, 4: 1 });
    expect(effects).toContainEqual(appendsDrafts([2, 1], [draft(votersUpTo(4))]));
  });

  test("a slower round does not promote it, but the next round can", () => {
    const node = leaderOf(withLearner);
    check(node, { 2: 1 });
    check(node, { 2: 1 });
    check(node, { 2: 1, 4: 1 });
    expect(node.context.log.lastIndex as number).toBe(1);
    check(node, { 2: 1, 4: 1 });
    expect(node.context.log.lastIndex as number).toBe(2);
  });

  test("a permanent learner is promoted only manually, once it keeps up", () => {
    const stays = { ...three, learners: [learner(4, { stays: true })] };
    const node = leaderOf(stays);
    expect(refusalOf(node, promoting(4))).toEqual(declined("lags", "has 0 of 1"));
    for (let checks = 0; checks < 3; checks++) check(node, { 2: 1, 4: 1 });
    expect(node.context.log.lastIndex as number).toBe(1);
    expect(requestChange(node, promoting(4)).effects).toContainEqual(
      appendsDrafts([2, 1], [draft(votersUpTo(4))]),
    );
  });

  test("a learner that never connected or is unresponsive is not promoted", () => {
    const unmet = leaderOf({ ...three, learners: [learner(4, { bound: false })] });
    for (let checks = 0; checks < 3; checks++) {
      unmet.receive(4, accepted({ term: 1, match: 1 }));
      check(unmet, { 2: 1 });
    }
    expect(unmet.context.log.lastIndex as number).toBe(1);
    const unheard = leaderOf(withLearner);
    check(unheard, { 2: 1, 4: 1 });
    check(unheard, { 2: 1 });
    expect(unheard.context.log.lastIndex as number).toBe(1);
  });

  test.each(["peer.lost", "peer.stopping"])("%s after its last reply prevents it", (type) => {
    const node = leaderOf(withLearner);
    check(node, { 2: 1, 4: 0 });
    node.receive(4, accepted({ term: 1, match: 1 }));
    node.hear({ type, peer: nodeId(4) });
    check(node, { 2: 1 });
    expect(node.context.log.lastIndex).toBe(1);
    node.meet(4);
    check(node, { 2: 1, 4: 1 });
    expect(node.context.log.lastIndex).toBe(2);
  });

  test("replies from a different disk are ignored", () => {
    const node = leaderOf(withLearner);
    node.receive(4, accepted({ term: 1, match: 1 }), { disk: diskId("replaced") });
    expect(node.context.leadership?.matchIndex.has(nodeId(4))).toBe(false);
  });
});

describe("Thesis §4.2.2 a leader that is removed", () => {
  test("replicates its own removal without counting itself, then steps down (figure 4.6)", () => {
    const node = leaderOf(three);
    node.meet(2);
    requestChange(node, removing(1), [1, 2, 3]);
    node.written(2);
    // Of two voters both are needed.
    expect(node.receive(2, accepted({ term: 1, match: 2 })).state).toBe("leader.leaving");
    const { effects, state } = node.receive(3, accepted({ term: 1, match: 2 }));
    expect(state).toBe("follower.awaiting");
    expect(effects).toEqual([applies(2), sends(2, timeoutNow(1)), stepsDown]);
    expect(node.elapse(20 * timing.electionTimeoutMs).effects).toEqual([]);
  });

  test("declines proposals, so that its successor has the whole log", () => {
    const node = leaderOf(three);
    node.meet(2);
    const commands = [new Uint8Array(3)];
    node.hear({ type: "client.proposed", commands });
    requestChange(node, removing(1), [1, 2, 3]);
    expect(node.hear({ type: "client.proposed", commands })).toEqual({
      state: "leader.leaving",
      effects: [declinesProposals(commands)],
    });
    const { lastIndex } = node.context.log;
    node.receive(2, accepted({ term: 1, match: lastIndex }));
    const { effects, state } = node.receive(3, accepted({ term: 1, match: lastIndex }));
    expect(state).toBe("follower.awaiting");
    expect(effects).toContainEqual(sends(2, timeoutNow(1)));
  });

  test("does not count itself for a read", () => {
    const node = leaderOf(three);
    requestChange(node, removing(1));
    node.hear({ type: "client.readRequested", read: 1 });
    const reply = accepted({ term: 1, match: 1, round: 1 });
    expect(node.receive(2, reply).effects).not.toContainEqual(confirmsRead(1, 1));
    expect(node.receive(3, reply).effects).toContainEqual(confirmsRead(1, 1));
  });

  test("campaigns until that is committed, but does not count its own vote", () => {
    const node = leaderOf(three);
    requestChange(node, removing(1));
    node.hear({ type: "progress.stalled", idleMs: 0 });
    expect(node.timeOut().state).toBe("preCandidate");
    for (const peer of [2, 3]) node.receive(peer, preVoteReply(2, true));
    node.persisted(2, 1);
    expect(node.receive(2, requestVoteReply(2, true)).state).toBe("candidate");
    expect(node.receive(3, requestVoteReply(2, true)).state).toBe("leader.leaving");
  });
});

describe("Thesis §4.1 nodes outside the local configuration", () => {
  test("an unknown candidate can receive a vote", () => {
    const node = new MachineDriver({ voters: three, hardState: hardState(1) });
    expect(node.receive(7, requestVote(2, [3, 1])).effects).toContainEqual(
      sends(7, requestVoteReply(2, true)),
    );
  });

  test("an unknown leader is followed", () => {
    const node = new MachineDriver({ voters: three });
    expect(node.receive(7, appendEntries({ term: 1, prev: [0, 0] })).state).toBe("follower.leased");
  });

  test("a learner votes for a candidate whose log contains its promotion", () => {
    const node = new MachineDriver({ id: 4, voters: withLearner });
    expect(node.receive(2, preVote(1, [3, 1], { voterDisk: diskOf(4) })).effects).toEqual([
      sends(2, preVoteReply(1, true)),
    ]);
    expect(node.receive(2, preVote(1, [3, 1])).effects).toEqual([sends(2, preVoteReply(0, false))]);
  });

  test("a learner does not campaign, nor is it asked for a vote", () => {
    const node = new MachineDriver({ id: 4, voters: withLearner });
    expect(node.elapse(20 * timing.electionTimeoutMs).effects).toEqual([]);
    const voter = new MachineDriver({ voters: withLearner });
    const recipients = campaign(voter).effects.flatMap((e) => (e.type === "send" ? [e.to] : []));
    expect(recipients.map(Number)).toEqual([2, 3]);
  });
});

test("removing a member discards its recorded replies", () => {
  const node = leaderOf(votersUpTo(4));
  expect(node.context.leadership?.matchIndex.has(nodeId(4))).toBe(true);
  requestChange(node, removing(4));
  const { leadership } = node.context;
  expect([leadership?.matchIndex.has(nodeId(4)), leadership?.responded.has(nodeId(4))]).toEqual([
    false,
    false,
  ]);
  expect(node.receive(4, accepted({ term: 1, match: 2 })).effects).toEqual([]);
  expect(node.context.leadership?.matchIndex.has(nodeId(4))).toBe(false);
});

test("only the voters of an inherited configuration count", () => {
  const node = new MachineDriver({ id: 3, voters: three });
  const gone: Configuration = { ...votersUpTo(2), removed: [{ id: nodeId(3), diskId: diskOf(3) }] };
  node.receive(
    1,
    appendEntries({ term: 1, prev: [0, 0], entries: [entryAt([1, 1], gone)], commit: 1 }),
  );
  node.written(1);
  expect(node.elapse(20 * timing.electionTimeoutMs).effects).toEqual([]);
  expect(node.context.currentTerm as number).toBe(1);
});
