/** Raft §7, figure 13: how a follower handles InstallSnapshot. */
import { describe, expect, test } from "bun:test";
import { diskId, nodeId } from "../../../../src/model/types";
import { campaign, preCampaign, timing } from "../../machine-driver";
import {
  abandons,
  accepted,
  appendEntries,
  appends,
  applies,
  entriesFrom,
  preVote,
  receivesChunk,
  rejected,
  sends,
  snapshotAt,
} from "../raft-fixtures";
import {
  chunk,
  failed,
  follower,
  loaded,
  receiveAll,
  received,
  snapshot,
} from "../snapshot-fixtures";

describe("§7 figure 13, step 1: a sender of an earlier term", () => {
  test('§7 "reply immediately if term < currentTerm"', () => {
    const node = follower([1]);
    expect(node.receive(2, chunk(0, { inTerm: 2, round: 4 }))).toEqual({
      state: "follower.awaiting",
      // The round is from term 2, so the reply must not confirm it in this term.
      effects: [sends(2, received(0, { round: 0 }))],
    });
    expect(node.context).toMatchObject({ leaderId: null, receiving: null });
  });
});

describe("§7 figure 13, steps 2 to 4: receiving chunks", () => {
  test('§7 "create new snapshot file if first chunk", "reply and wait for more"', () => {
    const node = follower([1]);
    expect(node.receive(2, chunk(0, { round: 2 }))).toEqual({
      state: "follower.leased",
      effects: [receivesChunk(snapshot, 0, 10), sends(2, received(10, { round: 2 }))],
    });
    expect(node.context).toMatchObject({
      leaderId: 2,
      leaderRound: 2,
      receiving: { snapshot, receivedBytes: 10, inTerm: 3 },
    });
    expect(node.receive(2, chunk(10)).effects).toEqual([
      receivesChunk(snapshot, 10, 10),
      sends(2, received(20)),
    ]);
  });

  test("rejects a chunk at the wrong offset and reports the expected one", () => {
    const node = follower([1]);
    expect(node.receive(2, chunk(10)).effects).toEqual([sends(2, received(0))]);
    expect(node.context.receiving).toBeNull();
    node.receive(2, chunk(0));
    for (const offset of [0, 5, 20]) {
      expect(node.receive(2, chunk(offset)).effects).toEqual([sends(2, received(10))]);
    }
    receiveAll(node);
    expect(node.receive(2, chunk(29, { size: 1 })).effects).toEqual([sends(2, received(30))]);
  });

  test("treats an empty or out-of-range chunk as a heartbeat only", () => {
    const node = follower([1]);
    for (const malformed of [chunk(0, { size: 0 }), chunk(0, { size: 31 })]) {
      expect(node.receive(2, malformed)).toEqual({ state: "follower.leased", effects: [] });
    }
    expect(node.context.receiving).toBeNull();
  });

  test("does not campaign while chunks or heartbeats arrive", () => {
    const node = follower([1]);
    for (const offset of [0, 10, 20]) {
      node.receive(2, chunk(offset));
      expect(node.elapse(timing.electionTimeoutMs - 1).state).toBe("follower.leased");
    }
    // While the snapshot loads, the follower still reports its short log.
    for (let beat = 0; beat < 3; beat++) {
      expect(node.receive(2, appendEntries({ term: 3, prev: [6, 2] }))).toEqual({
        state: "follower.leased",
        effects: [sends(2, rejected({ term: 3, prev: 6, conflict: [2, null] }))],
      });
      expect(node.elapse(timing.electionTimeoutMs - 1).state).toBe("follower.leased");
    }
    expect(node.receive(3, preVote(4, [9, 3])).effects).toEqual([]);
  });

  test("§5.2 a chunk turns a candidate into a follower", () => {
    const waiting = follower([1]);
    preCampaign(waiting);
    expect(waiting.receive(2, chunk(0))).toEqual({
      state: "follower.leased",
      effects: [receivesChunk(snapshot, 0, 10), sends(2, received(10))],
    });
    const candidate = follower([1]);
    campaign(candidate);
    expect(candidate.receive(2, chunk(0, { inTerm: 4 }))).toEqual({
      state: "follower.leased",
      effects: [receivesChunk(snapshot, 0, 10), sends(2, received(10, { inTerm: 4 }))],
    });
  });
});

describe("a chunk from an untrusted sender", () => {
  test("is ignored", () => {
    const node = follower([1]);
    const otherDisk = { disk: diskId("another disk") };
    expect(node.receive(2, chunk(0), otherDisk)).toEqual({
      state: "follower.awaiting",
      effects: [],
    });
    expect(node.context).toMatchObject({ leaderId: null, receiving: null });
    expect(node.context.peers.has(nodeId(2))).toBe(false);
  });
});

describe("a stale snapshot", () => {
  const node = () => follower([1, 2, 2, 2, 2, 2, 3], { commitIndex: 6 });

  test("is acknowledged without being stored", () => {
    const one = node();
    expect(one.receive(2, chunk(0, { round: 3 }))).toEqual({
      state: "follower.leased",
      effects: [sends(2, accepted({ term: 3, match: 6, round: 3 }))],
    });
    expect(one.context).toMatchObject({ receiving: null, commitIndex: 6, verifiedIndex: 6 });
  });

  test("is acknowledged only up to the durable index", () => {
    const one = follower([1, 2, 2]);
    const entries = entriesFrom(4, 2, 2, 2);
    one.receive(2, appendEntries({ term: 3, prev: [3, 2], entries, commit: 6 }));
    expect(one.receive(2, chunk(0)).effects).toEqual([sends(2, accepted({ term: 3, match: 3 }))]);
    expect(one.written(6).effects).toEqual([sends(2, accepted({ term: 3, match: 6 }))]);
  });

  test("is also skipped by a candidate", () => {
    const one = node();
    preCampaign(one);
    expect(one.receive(2, chunk(0))).toEqual({
      state: "follower.leased",
      effects: [sends(2, accepted({ term: 3, match: 6 }))],
    });
  });

  test("is abandoned when the commit index reaches it during the transfer", () => {
    const one = follower([1]);
    one.receive(2, chunk(0));
    const entries = entriesFrom(2, 2, 2, 2, 2, 2);
    expect(
      one.receive(2, appendEntries({ term: 3, prev: [1, 1], entries, commit: 5 })).effects,
    ).toEqual([appends(entries), applies(5)]);
    expect(one.receive(2, appendEntries({ term: 3, prev: [6, 2], commit: 6 })).effects).toEqual([
      applies(6),
      abandons(snapshot),
    ]);
    expect(one.context.receiving).toBeNull();
    expect(one.hear(loaded())).toEqual({ state: "follower.leased", effects: [] });
  });
});

describe('§7 figure 13, step 5: "discard any … snapshot with a smaller index"', () => {
  const newer = snapshotAt([8, 3], { byteLength: 30 });
  const older = snapshotAt([4, 2], { byteLength: 30 });
  const receiving = () => {
    const node = follower([1]);
    node.receive(2, chunk(0));
    return node;
  };

  test("only the first chunk of a newer snapshot replaces the current one", () => {
    const node = receiving();
    expect(node.receive(2, chunk(10, { of: newer })).effects).toEqual([
      sends(2, received(0, { of: newer })),
    ]);
    expect(node.context.receiving).toMatchObject({ snapshot });
    expect(node.receive(2, chunk(0, { of: newer })).effects).toEqual([
      abandons(snapshot),
      receivesChunk(newer, 0, 10),
      sends(2, received(10, { of: newer })),
    ]);
  });

  test("a different file with the same last index replaces the current one", () => {
    const other = snapshotAt([6, 2], { byteLength: 30, checksum: 8 });
    expect(receiving().receive(2, chunk(0, { of: other })).effects).toEqual([
      abandons(snapshot),
      receivesChunk(other, 0, 10),
      sends(2, received(10, { of: other })),
    ]);
  });

  test("a delayed chunk of an older snapshot does not replace the current one", () => {
    const node = receiving();
    expect(node.receive(2, chunk(0, { of: older })).effects).toEqual([
      sends(2, received(0, { of: older })),
    ]);
    expect(node.receive(2, chunk(10)).effects).toContainEqual(receivesChunk(snapshot, 10, 10));
  });

  test("a later leader's snapshot replaces the current one even if it is older", () => {
    const node = receiving();
    expect(node.receive(3, chunk(0, { of: older, inTerm: 4 })).effects.slice(1)).toEqual([
      abandons(snapshot),
      receivesChunk(older, 0, 10),
      sends(3, received(10, { of: older, inTerm: 4 })),
    ]);
    // The later leader can also resume the same file.
    expect(node.receive(2, chunk(10, { of: older, inTerm: 5 })).effects.slice(1)).toEqual([
      receivesChunk(older, 10, 10),
      sends(2, received(20, { of: older, inTerm: 5 })),
    ]);
    expect(node.context.receiving).toMatchObject({ snapshot: older, inTerm: 5 });
  });

  test("an unusable snapshot is discarded and the transfer restarts", () => {
    const node = receiveAll(follower([1]));
    expect(node.hear(failed(newer)).effects).toEqual([]);
    expect(node.context.receiving).toMatchObject({ receivedBytes: 30 });
    expect(node.hear(failed())).toEqual({ state: "follower.leased", effects: [] });
    expect(node.context.receiving).toBeNull();
    expect(node.receive(2, chunk(29, { size: 1 })).effects).toEqual([sends(2, received(0))]);
    expect(node.receive(2, chunk(0)).effects).toContainEqual(receivesChunk(snapshot, 0, 10));
  });
});
