/** Leadership transfer away from a full disk (Thesis §3.10). */

import { describe, expect, test } from "bun:test";
import { quorumHasFreeSpace } from "../../../src/machines/raft/context";
import { TRANSFER_RETRY_CHECKS } from "../../../src/machines/raft/policy/automatic-transfer";
import { nodeId } from "../../../src/model/types";
import { campaign, elect, MachineDriver, preCampaign, timing } from "../machine-driver";
import {
  accepted,
  appendEntries,
  command,
  declinesProposals,
  hardState,
  logOf,
  persists,
  preVote,
  preVoteReply,
  requestVote,
  requestVoteReply,
  sends,
  stepsDown,
  timeoutNow,
  votersUpTo,
} from "./raft-fixtures";

const filled = (node: number) => ({ type: "disk.filled" as const, node: nodeId(node) });
const freed = (node: number) => ({ type: "disk.freed" as const, node: nodeId(node) });
const transferRequest = (to: number | null) => ({
  type: "transfer.requested" as const,
  to: hardState(0, to).votedFor,
});
const CHECK_MS = timing.electionTimeoutMs;

/** Selects the TimeoutNow messages of a step. */
const handedTo = (effects: readonly { readonly type: string }[]) =>
  effects.flatMap((effect) => {
    const sent = effect as { to?: number; message?: { readonly type: string } };
    return sent.message?.type === "TimeoutNow" ? [sent.to] : [];
  });

/** Node 1 leads term 4 and all logs are complete. The peers in `silent` have not replied. */
function leader({ of = 3, silent = [] }: { of?: number; silent?: readonly number[] } = {}) {
  const voters = votersUpTo(of);
  const node = new MachineDriver({ voters, hardState: hardState(3), log: logOf(1, 2, 3) });
  for (let peer = 2; peer <= of; peer++) node.meet(peer, { last: [3, 3] });
  elect(node);
  node.written(4);
  answer(node, of, silent);
  return node;
}

/** Sends a reply from every peer that is not silent. */
function answer(node: MachineDriver, of = 3, silent: readonly number[] = []) {
  const { currentTerm: term, log } = node.context;
  for (let peer = 2; peer <= of; peer++) {
    if (!silent.includes(peer)) node.receive(peer, accepted({ term, match: log.lastIndex }));
  }
}

/** Runs one quorum check after replies from all peers that are not silent. */
function check(node: MachineDriver, of = 3, silent: readonly number[] = []) {
  answer(node, of, silent);
  return node.elapse(CHECK_MS);
}

describe("a leader whose own disk is full", () => {
  test("§3.10 transfers leadership to a voter with free space", () => {
    expect(leader().hear(filled(1))).toEqual({
      state: "leader.transferring",
      effects: [sends(2, timeoutNow(4))],
    });
  });

  test("does not send TimeoutNow while it has no link to the target", () => {
    const node = leader();
    node.hear(filled(1));
    node.lose(2);
    const { effects } = node.receive(3, accepted({ term: 4, match: 4 }));
    expect(handedTo(effects)).not.toContain(2);
  });

  test("declines writes during the transfer and then becomes a follower", () => {
    const node = leader();
    node.hear(filled(1));
    const commands = [command("a")];
    expect(node.hear({ type: "client.proposed", commands })).toEqual({
      state: "leader.transferring",
      effects: [declinesProposals(commands)],
    });
    expect(node.receive(2, requestVote(5, [4, 4], { transfer: true }))).toEqual({
      state: "follower.awaiting",
      effects: [persists(5), stepsDown, persists(5, 2), sends(2, requestVoteReply(5, true))],
    });
  });

  test("prefers free space over a longer log when choosing the target", () => {
    const node = leader({ of: 5 });
    node.hear(filled(2));
    expect(handedTo(node.hear(filled(1)).effects)).toEqual([3]);
  });

  test("remains leader if two of three disks are full", () => {
    const node = leader();
    expect(node.hear(filled(2))).toEqual({ state: "leader.serving", effects: [] });
    expect(node.hear(filled(1))).toEqual({ state: "leader.serving", effects: [] });
    expect(check(node).state).toBe("leader.serving");
    node.hear(freed(2));
    expect(check(node).state).toBe("leader.transferring");
  });

  test("remains leader if one of the other voters is unresponsive", () => {
    const node = leader({ silent: [3] });
    expect(node.hear(filled(1)).state).toBe("leader.serving");
    expect(check(node, 3, [3]).state).toBe("leader.serving");
    expect(check(node).state).toBe("leader.transferring");
  });

  test("transfers immediately even right after a quorum check", () => {
    const node = leader();
    check(node);
    expect(node.context.leadership?.responded).toEqual(new Set());
    expect(node.hear(filled(1)).state).toBe("leader.transferring");
  });

  test("remains leader if another voter has not replied for two quorum checks", () => {
    const node = leader();
    check(node, 3, [3]);
    check(node, 3, [3]);
    expect(node.hear(filled(1)).state).toBe("leader.serving");
  });

  test("still steps down if no peer replies between quorum checks", () => {
    const node = leader();
    node.hear(filled(2));
    node.hear(filled(1));
    check(node);
    node.hear(freed(2));
    expect(node.elapse(CHECK_MS).state).toBe("follower.awaiting");
  });

  test("ignores learners, both for the majority and as targets", () => {
    const founded = votersUpTo(3);
    const [three] = founded.voters.slice(2);
    const learners = three ? [{ ...three, stays: true }] : [];
    const voters = { ...founded, voters: founded.voters.slice(0, 2), learners };
    const node = new MachineDriver({ voters, hardState: hardState(3), log: logOf(1, 2, 3) });
    for (const peer of [2, 3]) node.meet(peer, { last: [3, 3] });
    elect(node);
    node.written(4);
    answer(node);
    expect(node.hear(filled(1)).state).toBe("leader.serving");
  });

  test("remains leader in a single-node cluster", () => {
    const node = new MachineDriver({ voters: votersUpTo(1), log: logOf(1) });
    node.persisted(1, 1);
    node.hear(filled(1));
    expect(node.elapse(3 * CHECK_MS).state).toBe("leader.serving");
  });

  test("does not transfer because a peer's disk fills", () => {
    const node = leader();
    expect(node.hear(filled(3))).toEqual({ state: "leader.serving", effects: [] });
    expect(check(node).state).toBe("leader.serving");
  });

  test("remains leader if space is freed before the transfer", () => {
    const node = leader({ silent: [3] });
    node.hear(filled(1));
    node.hear(freed(1));
    expect(check(node).state).toBe("leader.serving");
  });
});

describe("a failed full-disk transfer", () => {
  /** Lets the transfer time out and wins the next term. */
  function giveUp(node: MachineDriver) {
    answer(node);
    expect(node.elapse(CHECK_MS).state).toBe("candidate");
    const { currentTerm } = node.context;
    node.persisted(currentTerm, 1);
    expect(node.receive(3, requestVoteReply(currentTerm, true)).state).toBe("leader.serving");
    node.written(node.context.log.lastIndex);
    answer(node);
  }
  /** A leader that is serving again after a failed transfer to node 2. */
  function inVain() {
    const node = leader();
    node.hear(filled(1));
    giveUp(node);
    return node;
  }
  /** Runs from the re-election until the next transfer attempt. */
  const checksUntilNext = (node: MachineDriver) => {
    let checks = 1;
    while (check(node).state === "leader.serving" && checks < 100) checks++;
    return checks;
  };

  test("is retried with another target after a delay", () => {
    const node = inVain();
    // The attempt itself took the first interval.
    expect(1 + checksUntilNext(node)).toBe(TRANSFER_RETRY_CHECKS);
    expect(node.context.leadership?.transferTo).toBe(nodeId(3));
  });

  test("is retried with the same target if there is no other", () => {
    const node = inVain();
    checksUntilNext(node);
    giveUp(node);
    checksUntilNext(node);
    expect(node.context.leadership?.transferTo).toBe(nodeId(2));
  });

  test("keeps its retry delay even if space is briefly freed", () => {
    const node = inVain();
    node.hear(freed(1));
    answer(node);
    expect(node.hear(filled(1))).toEqual({ state: "leader.serving", effects: [] });
  });

  test("lets the leader serve writes until the retry", () => {
    const node = inVain();
    const { effects } = node.hear({ type: "client.proposed", commands: [command("a")] });
    expect(effects.map(({ type }) => type)).toContain("appendDrafts");
  });
});

describe("a full disk", () => {
  test("starts no transfer during another transfer or the leader's removal", () => {
    const node = leader();
    node.hear(transferRequest(3));
    expect(node.hear(filled(1))).toEqual({ state: "leader.transferring", effects: [] });
    expect(node.context.leadership?.transferTo).toBe(nodeId(3));
    expect([...node.context.fullDisks]).toEqual([nodeId(1)]);
  });

  test("is recorded once by a follower", () => {
    const node = new MachineDriver({ log: logOf(1) });
    for (const event of [filled(2), filled(2), filled(3), freed(2)]) {
      expect(node.hear(event)).toEqual({ state: "follower.awaiting", effects: [] });
    }
    expect([...node.context.fullDisks]).toEqual([nodeId(3)]);
  });

  test("leaves the quorum writable until a majority is full", () => {
    const node = leader();
    node.hear(filled(2));
    expect(quorumHasFreeSpace(node.context)).toBe(true);
    node.hear(filled(1));
    expect(quorumHasFreeSpace(node.context)).toBe(false);
    node.hear(freed(2));
    expect(quorumHasFreeSpace(node.context)).toBe(true);
  });

  test("is ignored by a follower for peers that no longer send it messages", () => {
    const node = new MachineDriver({ hardState: hardState(3), log: logOf(1, 2, 3) });
    node.hear(filled(1));
    node.hear(filled(2));
    node.receive(2, appendEntries({ term: 3, prev: [3, 3] }));
    expect(quorumHasFreeSpace(node.context)).toBe(false);
    node.receive(3, appendEntries({ term: 4, prev: [3, 3] }));
    expect(quorumHasFreeSpace(node.context)).toBe(true);
  });

  test("makes a voter the last choice for a transfer, unless it is requested", () => {
    const node = leader();
    node.hear(filled(2));
    expect(handedTo(node.hear(transferRequest(null)).effects)).toEqual([3]);
    const other = leader();
    other.hear(filled(2));
    expect(handedTo(other.hear(transferRequest(2)).effects)).toEqual([2]);
  });
});

describe("a follower whose disk is full", () => {
  const follower = () =>
    new MachineDriver({ hardState: hardState(3), log: logOf(1, 2, 3), seed: "full" });
  /** Returns the time from the leader's last message to the pre-vote. */
  const waitedMs = (node: MachineDriver) => {
    node.receive(2, appendEntries({ term: 3, prev: [3, 3] }));
    const beganMs = node.nowMs;
    preCampaign(node);
    return node.nowMs - beganMs;
  };

  test("waits one extra election timeout before campaigning", () => {
    const roomy = waitedMs(follower());
    const full = follower();
    full.hear(filled(1));
    expect(roomy).toBeLessThan(2 * timing.electionTimeoutMs);
    expect(waitedMs(full)).toBe(roomy + timing.electionTimeoutMs);
  });

  test("still wins the election if only its log is up to date", () => {
    const node = follower();
    node.hear(filled(1));
    preCampaign(node);
    expect(node.receive(2, preVote(4, [2, 2])).effects).toEqual([sends(2, preVoteReply(3, false))]);
    campaign(node);
    node.persisted(4, 1);
    expect(node.receive(2, requestVoteReply(4, true)).state).toBe("leader.serving");
  });
});
