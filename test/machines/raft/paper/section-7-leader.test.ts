/** Raft §7, "Log compaction": taking a snapshot and sending it from the leader. */
import { describe, expect, test } from "bun:test";
import { compact } from "../../../../src/machines/raft/log-shape";
import { defaultWindow } from "../../../../src/machines/raft/progress";
import type { RaftEffect } from "../../../../src/machines/raft/types";
import { logIndex, nodeId, type SnapshotInfo } from "../../../../src/model/types";
import { campaign, elect, MachineDriver, timing } from "../../machine-driver";
import {
  accepted,
  appendEntries,
  appendEntriesRange,
  applies,
  chunkReply,
  command,
  confirmsRead,
  confirmsRound,
  cuts,
  declinesRead,
  entriesFrom,
  hardState,
  installSnapshot,
  installSnapshotRange,
  logOf,
  opensRound,
  persists,
  rejected,
  requestVote,
  requestVoteReply,
  sends,
  snapshotAt,
  stepsDown,
  votersUpTo,
} from "../raft-fixtures";

const published = (snapshot: SnapshotInfo, baseIndex: number) => ({
  type: "snapshot.published" as const,
  snapshot,
  baseIndex: logIndex(baseIndex),
});

const snapshot = snapshotAt([4, 2], { byteLength: 25 });
const window = { ...defaultWindow, snapshotChunkBytes: 10 };
const chunk = (offset: number, size: number, round = 0) =>
  sends(2, installSnapshotRange({ term: 4, snapshot, offset, size, round }));
const received = (bytes: number, round = 0) =>
  chunkReply({ term: 4, snapshot, received: bytes, round });

/** Leads term 4 of three with 1 to 5 applied, the first three of them compacted. */
function leaderWithSnapshot(): MachineDriver {
  const node = new MachineDriver({
    hardState: hardState(3),
    log: logOf(1, 1, 2, 2, 3),
    commitIndex: 5,
    window,
  });
  node.meet(2);
  node.meet(3);
  node.hear(published(snapshot, 3));
  elect(node);
  node.written(6);
  node.receive(3, accepted({ term: 4, match: 6 }));
  return node;
}

/** The same leader, sending its snapshot to node 2, whose log is empty. */
function sendingLeader(): MachineDriver {
  const node = leaderWithSnapshot();
  const refusal = rejected({ term: 4, prev: 5, conflict: [1, null] });
  expect(node.receive(2, refusal)).toEqual({ state: "leader.serving", effects: [chunk(0, 10)] });
  return node;
}

const sendingTo = (node: MachineDriver): readonly (readonly [number, SnapshotInfo])[] =>
  [...(node.context.leadership?.progress.values() ?? [])].flatMap(({ peer, transfer }) =>
    transfer ? [[peer, transfer.snapshot] as const] : [],
  );

describe('§7 "each server takes snapshots independently"', () => {
  const node = () =>
    new MachineDriver({ hardState: hardState(3), log: logOf(1, 1, 2, 2, 3), commitIndex: 4 });

  test('§7 then "it may delete all log entries up through the last included index"', () => {
    const follower = node();
    expect(follower.hear(published(snapshot, 4))).toEqual({
      state: "follower.awaiting",
      effects: [cuts(4)],
    });
    const log = compact(logOf(1, 1, 2, 2, 3), logIndex(4));
    expect(follower.context).toMatchObject({ snapshot, log, generation: 0, durableIndex: 5 });
  });

  test("never truncates the log beyond the snapshot", () => {
    const follower = node();
    expect(follower.hear(published(snapshotAt([3, 2]), 4)).effects).toEqual([cuts(3)]);
    expect(follower.context.log.baseIndex as number).toBe(3);
  });

  test("can keep the whole log after the first snapshot", () => {
    const follower = node();
    expect(follower.hear(published(snapshot, 0)).effects).toEqual([cuts(0)]);
    expect(follower.context.log).toEqual(logOf(1, 1, 2, 2, 3));
  });

  test("truncates the log on a candidate too", () => {
    const candidate = node();
    campaign(candidate);
    expect(candidate.hear(published(snapshot, 3))).toEqual({
      state: "candidate",
      effects: [cuts(3)],
    });
  });

  test("ignores a snapshot older than the current one", () => {
    const follower = node();
    follower.hear(published(snapshot, 3));
    expect(follower.hear(published(snapshotAt([3, 2]), 3)).effects).toEqual([]);
    expect(follower.context.snapshot).toEqual(snapshot);
  });

  test("fails on a snapshot of uncommitted entries", () => {
    expect(() => node().hear(published(snapshotAt([5, 3]), 3))).toThrow("committed entries only");
  });

  test('§7 "the latest configuration in the log as of last included index" is kept', () => {
    const voters = (count: number) => votersUpTo(count);
    const at = (index: number, count: number) => ({
      index: logIndex(index),
      configuration: voters(count),
    });
    const follower = new MachineDriver({
      hardState: hardState(3),
      log: logOf(1, 1, 2, 2, 3),
      commitIndex: 4,
      configurations: [at(0, 3), at(2, 4), at(3, 3), at(5, 4)],
    });
    follower.hear(published(snapshot, 2));
    expect(follower.context.configurations).toEqual([at(2, 4), at(3, 3), at(5, 4)]);
    follower.hear(published(snapshot, 4));
    expect(follower.context.configurations).toEqual([at(3, 3), at(5, 4)]);
    // A configuration after the base is still removed with its entry.
    follower.receive(2, appendEntries({ term: 4, prev: [4, 2], entries: entriesFrom(5, 4) }));
    expect(follower.context.configurations).toEqual([at(3, 3)]);
  });

  test("§5.4.1 uses the last log index in elections even if that entry is compacted", () => {
    const follower = node();
    follower.hear(published(snapshot, 4));
    const deny = requestVoteReply(4, false);
    expect(follower.receive(2, requestVote(4, [9, 2])).effects).toEqual([
      persists(4),
      sends(2, deny),
    ]);
    expect(follower.receive(2, requestVote(5, [5, 3])).effects).toContainEqual(persists(5, 2));
  });
});

describe('§7 "the leader must occasionally send snapshots to followers that lag behind"', () => {
  test('§7 when it "has already discarded the next log entry that it needs to send"', () => {
    const node = sendingLeader();
    expect(sendingTo(node)).toEqual([[nodeId(2), snapshot]]);
  });

  test("a leader with a fully compacted log sends its snapshot", () => {
    const node = new MachineDriver({ hardState: hardState(3), log: logOf(1, 2), commitIndex: 2 });
    const all = snapshotAt([2, 2]);
    node.hear(published(all, 2));
    elect(node);
    const refusal = rejected({ term: 4, prev: 2, conflict: [1, null] });
    expect(node.receive(2, refusal).effects).toEqual([
      sends(2, installSnapshotRange({ term: 4, snapshot: all, offset: 0, size: 100 })),
    ]);
  });

  test("further chunks are sent as the peer acknowledges bytes", () => {
    const node = sendingLeader();
    expect(node.receive(2, received(10)).effects).toEqual([chunk(10, 10), chunk(20, 5)]);
    expect(node.receive(2, received(20)).effects).toEqual([]);
    expect(node.receive(2, received(25)).effects).toEqual([]);
  });

  test("replication resumes from the log after installation, and the file is released", () => {
    const node = sendingLeader();
    node.receive(2, received(25));
    expect(node.receive(2, accepted({ term: 4, match: 4 })).effects).toEqual([
      sends(2, appendEntriesRange({ term: 4, prev: [4, 2], range: [5, 6], commit: 6 })),
    ]);
    expect(sendingTo(node)).toEqual([]);
    expect(node.context.leadership?.matchIndex.get(nodeId(2)) as number).toBe(4);
  });

  test("other peers still receive entries, and all receive heartbeats", () => {
    const node = sendingLeader();
    const range = [7, 7] as const;
    const proposal = { type: "client.proposed" as const, commands: [command("a")] };
    expect(node.hear(proposal).effects.slice(1)).toEqual([
      sends(3, appendEntriesRange({ term: 4, prev: [6, 4], range, commit: 6 })),
    ]);
    expect(node.elapse(timing.heartbeatIntervalMs).effects).toEqual([
      opensRound(1),
      sends(2, appendEntriesRange({ term: 4, prev: [3, 2], round: 1, commit: 6 })),
      sends(3, appendEntriesRange({ term: 4, prev: [7, 4], round: 1, commit: 6 })),
    ]);
    node.written(7);
    expect(node.receive(3, accepted({ term: 4, match: 7 })).effects).toEqual([applies(7)]);
  });

  test("a newer snapshot does not interrupt a transfer", () => {
    const node = sendingLeader();
    expect(node.hear(published(snapshotAt([6, 4]), 4)).effects).toEqual([cuts(4)]);
    expect(sendingTo(node)).toEqual([[nodeId(2), snapshot]]);
    expect(node.receive(2, received(10)).effects).toEqual([chunk(10, 10), chunk(20, 5)]);
  });

  test("a chunk reply counts as contact and confirms reads", () => {
    const node = sendingLeader();
    node.lose(3);
    const readRequest = { type: "client.readRequested" as const, read: 1 };
    expect(node.hear(readRequest).effects).toContainEqual(opensRound(1));
    expect(node.receive(2, received(10, 1)).effects).toEqual([
      confirmsRound(1),
      confirmsRead(1, 6),
      chunk(10, 10, 1),
      chunk(20, 5, 1),
    ]);
    expect([...(node.context.leadership?.responded ?? [])]).toContain(nodeId(2));
    // The reply does not change `matchIndex`.
    expect(node.context.leadership?.matchIndex.has(nodeId(2))).toBe(false);
  });

  test("a chunk reply from an untrusted disk confirms nothing", () => {
    const node = new MachineDriver({
      hardState: hardState(3),
      voters: votersUpTo(3, (id) => id !== 3),
      log: logOf(1, 1, 2, 2, 3),
      commitIndex: 5,
    });
    elect(node);
    node.written(6);
    node.receive(2, accepted({ term: 4, match: 6 }));
    node.hear({ type: "client.readRequested", read: 1 });
    const heard = node.context.leadership?.responded;
    expect(node.receive(3, received(10, 1))).toEqual({ state: "leader.serving", effects: [] });
    expect(node.context.leadership).toMatchObject({ quorumRound: 0, acknowledgedRound: new Map() });
    expect(node.context.leadership?.responded).toEqual(heard ?? new Set());
  });

  test("a peer that is receiving a snapshot is not a leadership transfer target", () => {
    const node = leaderWithSnapshot();
    node.receive(2, accepted({ term: 4, match: 6 }));
    node.lose(2);
    node.meet(2, { life: 2 });
    // The peer has lost its log and lags far behind.
    const life = { life: 2 };
    node.elapse(timing.heartbeatIntervalMs);
    node.receive(2, rejected({ term: 4, prev: 6, conflict: [1, null] }), life);
    expect(sendingTo(node)).toHaveLength(1);
    expect(node.hear({ type: "transfer.requested", to: nodeId(2) }).state).toBe("leader.serving");
    expect(node.hear({ type: "transfer.requested", to: null }).state).toBe("leader.transferring");
    expect(node.context.leadership?.transferTo).toEqual(nodeId(3));
  });

  test("a former leader sends no further chunks", () => {
    const node = sendingLeader();
    node.hear({ type: "client.readRequested", read: 1 });
    const effects: RaftEffect[] = [persists(5), declinesRead(1), stepsDown];
    const late = chunkReply({ term: 5, snapshot, received: 0 });
    expect(node.receive(2, late).effects).toEqual(effects);
    expect(node.context.leadership).toBeNull();
    expect(node.receive(2, received(10)).effects).toEqual([]);
  });

  test("§5.2 a chunk from another leader of the same term stops the node", () => {
    const node = leaderWithSnapshot();
    const rival = installSnapshot({ term: 4, snapshot, offset: 0, size: 10 });
    expect(() => node.receive(3, rival)).toThrow("two leaders in term 4");
  });
});
