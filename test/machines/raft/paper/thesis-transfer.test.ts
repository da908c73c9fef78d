/** Thesis §3.10, "Leadership transfer extension". */
import { describe, expect, test } from "bun:test";
import { elect, MachineDriver, timing } from "../../machine-driver";
import {
  accepted,
  appendEntries,
  appendsDrafts,
  applies,
  command,
  commandDraft,
  declinesProposals,
  hardState,
  logOf,
  persists,
  rejected,
  requestVote,
  requestVoteReply,
  sends,
  stepsDown,
  timeoutNow,
} from "../raft-fixtures";

const transferTo = (to: number | null) => ({
  type: "transfer.requested" as const,
  to: hardState(0, to).votedFor,
});
const proposed = (text: string) => ({
  type: "client.proposed" as const,
  commands: [command(text)],
});
/** Returns a step's effects without the entries being sent. */
const besidesReplication = (effects: readonly { readonly type: string }[]) =>
  effects.filter((effect) => {
    const { message } = effect as { message?: { readonly type: string } };
    return message?.type !== "AppendEntries";
  });

/** Leads term 4, has met both peers; 2 holds its whole log (up to 5) and 3 all but the last. */
function leader(): MachineDriver {
  const node = new MachineDriver({ hardState: hardState(3), log: logOf(1, 2, 3) });
  node.meet(2, { last: [3, 3] });
  node.meet(3, { last: [3, 3] });
  elect(node);
  node.hear(proposed("a"));
  node.written(5);
  node.receive(2, accepted({ term: 4, match: 5 }));
  node.receive(3, accepted({ term: 4, match: 4 }));
  return node;
}

describe("Thesis §3.10 the leader's side", () => {
  test('§3.10 "sends a TimeoutNow request to the target server" that is up to date', () => {
    const node = leader();
    expect(node.hear(transferTo(2))).toEqual({
      state: "leader.transferring",
      effects: [sends(2, timeoutNow(4))],
    });
  });

  test('§3.10 "stops accepting new client requests"', () => {
    const node = leader();
    node.hear(transferTo(2));
    expect(node.hear(proposed("b"))).toEqual({
      state: "leader.transferring",
      effects: [declinesProposals(proposed("b").commands)],
    });
  });

  test("a target that lags is first brought up to date", () => {
    const node = leader();
    expect(node.hear(transferTo(3))).toEqual({ state: "leader.transferring", effects: [] });
    expect(besidesReplication(node.receive(3, accepted({ term: 4, match: 4 })).effects)).toEqual(
      [],
    );
    expect(node.receive(3, accepted({ term: 4, match: 5 })).effects).toEqual([
      sends(3, timeoutNow(4)),
    ]);
  });

  test("waits until all entries are committed, so that no write has an unknown outcome", () => {
    const node = leader();
    expect(node.hear(proposed("b")).effects).toContainEqual(
      appendsDrafts([6, 4], [commandDraft("b")]),
    );
    node.receive(2, accepted({ term: 4, match: 6 }));
    expect(node.hear(transferTo(2))).toEqual({ state: "leader.transferring", effects: [] });
    expect(node.written(6).effects).toEqual([applies(6), sends(2, timeoutNow(4))]);
  });

  test("§3.10 resends TimeoutNow after the next reply", () => {
    const node = leader();
    node.hear(transferTo(2));
    expect(node.receive(2, accepted({ term: 4, match: 5 })).effects).toEqual([
      sends(2, timeoutNow(4)),
    ]);
    expect(besidesReplication(node.receive(3, accepted({ term: 4, match: 4 })).effects)).toEqual([
      sends(2, timeoutNow(4)),
    ]);
  });

  test("§3.10 chooses the most up-to-date connected voter by default", () => {
    const node = leader();
    expect(node.hear(transferTo(null)).effects).toEqual([sends(2, timeoutNow(4))]);
    const without2 = leader();
    without2.lose(2);
    without2.hear(transferTo(null));
    expect(without2.context.leadership?.transferTo as number | null).toBe(3);
  });

  test("refuses a target that is not a peer, is unreachable or has unknown progress", () => {
    const node = leader();
    node.lose(3);
    for (const to of [1, 3, 9]) {
      expect(node.hear(transferTo(to))).toEqual({ state: "leader.serving", effects: [] });
    }
    const unanswered = new MachineDriver({ log: logOf(1) });
    unanswered.meet(2);
    elect(unanswered);
    expect(unanswered.hear(transferTo(null))).toEqual({ state: "leader.serving", effects: [] });
  });

  test("§3.10 ignores a second transfer request", () => {
    const node = leader();
    node.hear(transferTo(3));
    expect(node.hear(transferTo(2))).toEqual({ state: "leader.transferring", effects: [] });
    expect(node.context.leadership?.transferTo as number | null).toBe(3);
  });

  test("§3.10 resumes serving if the transfer times out", () => {
    const node = leader();
    node.hear(transferTo(3));
    node.elapse(timing.electionTimeoutMs / 2);
    node.receive(2, rejected({ term: 4, prev: 9, conflict: [1, null] }));
    expect(node.elapse(timing.electionTimeoutMs / 2).state).toBe("leader.serving");
    expect(node.context.leadership?.transferTo).toBeNull();
    expect(node.hear(proposed("b")).effects).toContainEqual(
      appendsDrafts([6, 4], [commandDraft("b")]),
    );
    expect(node.receive(3, accepted({ term: 4, match: 6 })).effects).toEqual([]);
  });

  test("campaigns for the next term itself if the transfer times out after TimeoutNow", () => {
    const node = leader();
    node.hear(transferTo(2));
    const voteRequest = requestVote(5, [5, 4], { transfer: true });
    node.receive(3, accepted({ term: 4, match: 5 }));
    const { effects, state } = node.elapse(timing.electionTimeoutMs);
    expect(state).toBe("candidate");
    expect(effects.slice(-4)).toEqual([
      stepsDown,
      persists(5, 1),
      sends(2, voteRequest),
      sends(3, voteRequest),
    ]);
    node.persisted(5, 1);
    expect(node.receive(3, requestVoteReply(5, true)).state).toBe("leader.serving");
    expect(node.receive(2, requestVote(5, [5, 4], { transfer: true }))).toEqual({
      state: "leader.serving",
      effects: [sends(2, requestVoteReply(5, false))],
    });
  });

  test("keeps its term if the target disconnects before TimeoutNow is sent", () => {
    const node = leader();
    node.hear(proposed("b"));
    node.receive(2, accepted({ term: 4, match: 6 }));
    node.hear(transferTo(2));
    node.lose(2);
    expect(node.written(6).effects).toEqual([applies(6)]);
    node.receive(3, accepted({ term: 4, match: 6 }));
    expect(node.elapse(timing.electionTimeoutMs).state).toBe("leader.serving");
  });

  test("§3.10 steps down when the target campaigns", () => {
    const node = leader();
    node.hear(transferTo(2));
    expect(node.receive(2, requestVote(5, [5, 4], { transfer: true }))).toEqual({
      state: "follower.awaiting",
      effects: [persists(5), stepsDown, persists(5, 2), sends(2, requestVoteReply(5, true))],
    });
  });

  test("non-leaders ignore transfer requests", () => {
    const node = new MachineDriver({ log: logOf(1) });
    expect(node.hear(transferTo(2))).toEqual({ state: "follower.awaiting", effects: [] });
  });
});

describe("Thesis §3.10 the target's side", () => {
  const voteRequest = requestVote(4, [3, 3], { transfer: true });
  const grown = { hardState: hardState(3), log: logOf(1, 2, 3) };

  test('§3.10 TimeoutNow "has the same effect as the target\'s election timer firing"', () => {
    const node = new MachineDriver(grown);
    node.receive(2, appendEntries({ term: 3, prev: [3, 3] }));
    expect(node.receive(2, timeoutNow(3))).toEqual({
      state: "candidate",
      effects: [persists(4, 1), sends(2, voteRequest), sends(3, voteRequest)],
    });
    node.persisted(4, 1);
    expect(node.receive(2, requestVoteReply(4, true)).state).toBe("leader.serving");
  });

  test("§4.2.3 only the first election after TimeoutNow bypasses leases", () => {
    const node = new MachineDriver(grown);
    node.receive(2, timeoutNow(3));
    node.persisted(4, 1);
    node.timeOut();
    expect(node.state).toBe("preCandidate");
    node.receive(2, { type: "PreVoteReply", term: hardState(5).term, granted: true });
    expect(node.state).toBe("candidate");
    expect(node.context.election?.transfer).toBe(false);
  });

  test("§5.2 the target clears its leader and waits a full election timeout", () => {
    const node = new MachineDriver(grown);
    node.receive(2, appendEntries({ term: 3, prev: [3, 3] }));
    node.receive(2, timeoutNow(3));
    expect(node.context.leaderId).toBeNull();
    expect(node.elapse(timing.electionTimeoutMs - 1).state).toBe("candidate");
  });

  test("a target that may not vote does not campaign", () => {
    const forgotten = { upTo: logOf(1, 1, 1, 1, 1).lastIndex, inTerm: hardState(3).term };
    const node = new MachineDriver({ ...grown, lostEntries: forgotten });
    expect(node.receive(2, timeoutNow(3))).toEqual({ state: "follower.awaiting", effects: [] });
  });

  test("candidates and leaders ignore TimeoutNow", () => {
    const candidate = new MachineDriver(grown);
    elect(candidate);
    expect(candidate.receive(2, timeoutNow(4))).toEqual({ state: "leader.serving", effects: [] });
  });
});
