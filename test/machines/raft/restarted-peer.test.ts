/**
 * Shows why a leader may keep counting entries that a peer acknowledged before restarting.
 *
 * `matchIndex` survives the restart, although the peer may return with a truncated log. Its log
 * then ends below its durable mark, so it records the loss and grants no vote until it has
 * recovered. For elections this is equivalent to holding the entries: every majority still includes
 * a voter that denies a candidate without them.
 *
 *   leader 1   1 2 3 4 4   index 5 is acknowledged by 2, but not durable on the leader
 *   peer 2     1 2         restarts, and may have acknowledged up to 5 in term 4
 *   peer 3     1 2 3       has no entries of term 4
 */
import { describe, expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { raftInput } from "../../../src/actors/raft/raft-input";
import type { LostEntries } from "../../../src/machines/raft/types";
import { clusterId, diskId, incarnation, logIndex, nodeId, term } from "../../../src/model/types";
import type { OpenedStore } from "../../../src/store/directory/open-store";
import { largeSegments, SEGMENT } from "../../store/log/damaged-log";
import { founders, StoreRig } from "../../store/store-rig";
import { elect, MachineDriver, timing } from "../machine-driver";
import {
  accepted,
  appendEntries,
  appendEntriesRange,
  applies,
  clearsForgotten,
  command,
  entriesFrom,
  hardState,
  logOf,
  opensRound,
  persists,
  preVote,
  preVoteReply,
  rejected,
  requestVote,
  requestVoteReply,
  sends,
} from "./raft-fixtures";

const identity = {
  nodeId: nodeId(1),
  clusterId: clusterId("c"),
  diskId: diskId("d"),
  incarnation: incarnation(1),
  restoredFrom: null,
  listen: null,
  configured: null,
  founders,
};
const secondLife = { life: 2 };

function leaderWithAnAcknowledgement(): MachineDriver {
  const node = new MachineDriver({ hardState: hardState(3), log: logOf(1, 2, 3) });
  node.meet(2, { last: [3, 3] });
  elect(node);
  node.hear({ type: "client.proposed", commands: [command("a")] });
  expect(node.receive(2, accepted({ term: 4, match: 5 })).effects).toEqual([]);
  node.lose(2);
  node.meet(2, { ...secondLife, last: [2, 2] });
  return node;
}

/** The recovered state: the log ends at 2, below the durable mark at 5. */
function restartedPeer(
  forgotten: LostEntries | null = { upTo: logIndex(5), inTerm: term(4) },
): MachineDriver {
  return new MachineDriver({
    id: 2,
    hardState: hardState(4, 1),
    log: logOf(1, 2),
    lostEntries: forgotten,
  });
}

const lacking = [3, 3] as const;

describe("a peer that restarts with a truncated log", () => {
  test("has helped to commit entries before the restart", () => {
    const leader = leaderWithAnAcknowledgement();
    expect(leader.written(5).effects).toEqual([applies(5)]);
  });

  test("votes for no candidate", () => {
    const peer = restartedPeer();
    expect(peer.receive(3, preVote(5, lacking)).effects).toEqual([
      sends(3, preVoteReply(4, false)),
    ]);
    expect(peer.receive(3, requestVote(5, lacking, { transfer: true })).effects).toEqual([
      persists(5),
      sends(3, requestVoteReply(5, false)),
    ]);
    expect(peer.receive(1, requestVote(6, [5, 4], { transfer: true })).effects).toEqual([
      persists(6),
      sends(1, requestVoteReply(6, false)),
    ]);
    expect(peer.elapse(20 * timing.electionTimeoutMs).effects).toEqual([]);
  });

  test("would cause committed entries to be lost if it did not record the loss", () => {
    const peer = restartedPeer(null);
    expect(peer.receive(3, requestVote(5, lacking)).effects).toContainEqual(
      sends(3, requestVoteReply(5, true)),
    );
  });

  test("counts again only after it has recovered all acknowledged entries", () => {
    const leader = leaderWithAnAcknowledgement();
    const peer = restartedPeer();
    const matchOf2 = () => leader.context.leadership?.matchIndex.get(peer.context.id) as number;

    // The leader probes where it believes the logs to agree.
    const empty = appendEntriesRange({ term: 4, prev: [5, 4], round: 1 });
    expect(leader.elapse(timing.heartbeatIntervalMs).effects).toEqual([
      opensRound(1),
      sends(2, empty),
      sends(3, appendEntriesRange({ term: 4, prev: lacking, range: [4, 5], round: 1 })),
    ]);
    const refusal = rejected({ term: 4, prev: 5, conflict: [3, null], round: 1 });
    expect(peer.receive(1, appendEntries({ term: 4, prev: [5, 4], round: 1 })).effects).toEqual([
      sends(1, refusal),
    ]);
    expect(leader.receive(2, refusal, secondLife).effects).toEqual([
      sends(2, appendEntriesRange({ term: 4, prev: [2, 2], range: [3, 5], round: 1 })),
    ]);

    // The peer's disk takes them in parts; the first do not count yet.
    const entries = entriesFrom(3, 3, 4, 4);
    peer.receive(1, appendEntries({ term: 4, prev: [2, 2], entries, round: 1 }));
    const partly = accepted({ term: 4, match: 4, round: 1, counts: false });
    expect(peer.written(4).effects).toEqual([sends(1, partly)]);
    leader.receive(2, partly, secondLife);
    expect(matchOf2()).toBe(5);

    const whole = accepted({ term: 4, match: 5, round: 1 });
    expect(peer.written(5).effects).toEqual([clearsForgotten, sends(1, whole)]);
    expect(peer.context.lostEntries).toBeNull();
    leader.receive(2, whole, secondLife);
    expect(matchOf2()).toBe(5);
    expect(leader.written(5).effects).toEqual([applies(5)]);
  });

  test("is unaffected by delayed messages from its earlier incarnation", () => {
    const leader = leaderWithAnAcknowledgement();
    leader.hear({ type: "client.proposed", commands: [command("b")] });
    leader.written(6);
    const late = accepted({ term: 4, match: 6 });
    expect(leader.receive(2, late)).toEqual({ state: "leader.serving", effects: [] });
    expect(leader.context.commitIndex as number).toBe(5);
  });
});

describe("recovery from a truncated log on disk", () => {
  /** Eight entries with the durable mark at the last. Only six survive the restart. */
  function cutShort() {
    const rig = new StoreRig(largeSegments);
    const opened = rig.open();
    rig.vote(opened, 2);
    for (let batch = 0; batch < 4; batch++) rig.append(opened, 2);
    rig.close(opened);
    rig.isDamaged = true;
    rig.disk.cut(SEGMENT, 702);
    const again = rig.open();
    return { rig, store: again, node: startOn(again) };
  }

  function startOn({ recovered }: OpenedStore): MachineDriver {
    const {
      lostEntries: forgotten,
      hardState,
      log,
    } = raftInput({
      identity,
      peerAddress: null,
      limits: defaultLimits,
      recovered,
      timing,
    });
    return new MachineDriver({ lostEntries: forgotten, hardState, log });
  }

  test("reports its progress with counts set to false, and grants no vote", () => {
    const { node } = cutShort();
    node.receive(2, appendEntries({ term: 1, prev: [6, 1], entries: entriesFrom(7, 1) }));
    expect(node.written(7).effects).toEqual([
      sends(2, accepted({ term: 1, match: 7, counts: false })),
    ]);
    node.elapse(timing.electionTimeoutMs);
    expect(node.receive(3, preVote(2, [9, 1])).effects).toEqual([sends(3, preVoteReply(1, false))]);
  });

  test("counts again after catching up, including after another restart", () => {
    const { node, rig, store } = cutShort();
    // A later leader's log is shorter than the lost range, but contains all committed entries.
    node.receive(2, appendEntries({ term: 2, prev: [6, 1], entries: entriesFrom(7, 2) }));
    expect(startOn(store).context.lostEntries).toEqual({ upTo: logIndex(8), inTerm: term(1) });
    expect(node.written(7).effects).toEqual([
      clearsForgotten,
      sends(2, accepted({ term: 2, match: 7 })),
    ]);
    store.store.clearLostEntries();
    rig.close(store);
    expect(startOn(rig.open()).context.lostEntries).toBeNull();
    node.elapse(timing.electionTimeoutMs);
    expect(node.receive(3, preVote(3, [7, 2])).effects).toEqual([sends(3, preVoteReply(3, true))]);
  });
});
