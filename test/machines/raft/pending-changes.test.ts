/** What a leader sends to learners, and what a restarted node trusts, during a change. */
import { describe, expect, test } from "bun:test";
import {
  countsTowardQuorum,
  isRemoved,
  mayVote,
  trustedDisk,
} from "../../../src/machines/raft/context";
import type { RaftEffect } from "../../../src/machines/raft/types";
import { type Configuration, logIndex, nodeId } from "../../../src/model/types";
import { elect, MachineDriver } from "../machine-driver";
import {
  check,
  leaderOf,
  learner,
  moving,
  promoting,
  requestChange,
  three,
  withLearner,
} from "./member-fixtures";
import { accepted, diskOf, hardState, logOf, rejected, votersUpTo } from "./raft-fixtures";

/** Returns the first and last index of each message with entries for node 4. */
const sentToFourth = ({ effects }: { effects: readonly RaftEffect[] }) =>
  effects.flatMap((effect) => {
    if (effect.type !== "send" || effect.to !== 4 || effect.message.type !== "AppendEntries")
      return [];
    const { range } = effect.message;
    return range ? [[range.firstIndex, range.lastIndex]] : [];
  });

describe("a learner", () => {
  const propose = (node: MachineDriver) =>
    node.hear({ type: "client.proposed", commands: [new Uint8Array(1)] });
  function settledLeader(): MachineDriver {
    const node = leaderOf({ ...three, learners: [learner(4, { stays: true })] });
    for (let round = 0; round < 2; round++) check(node, { 2: 1, 3: 1, 4: 1 });
    return node;
  }

  test("gets only committed entries until the leader's first entry is committed", () => {
    const node = new MachineDriver({
      id: 1,
      voters: withLearner,
      log: logOf(1, 1, 1),
      commitIndex: 2,
      hardState: hardState(1),
    });
    elect(node);
    node.written(4);
    const isEmpty = rejected({ term: 2, prev: 3, conflict: [1, null] });
    expect(sentToFourth(node.receive(4, isEmpty))).toEqual([[1, 2]]);
    expect(sentToFourth(node.receive(4, accepted({ term: 2, match: 2 })))).toEqual([]);
    expect(sentToFourth(node.receive(2, accepted({ term: 2, match: 4 })))).toEqual([[3, 4]]);
  });

  test("gets uncommitted entries from a settled leader", () => {
    expect(sentToFourth(propose(settledLeader()))).toEqual([[2, 2]]);
  });

  test("gets a configuration and the entries after it once it is committed", () => {
    const node = settledLeader();
    expect(sentToFourth(requestChange(node, moving(3, "new:1")))).toEqual([]);
    expect(sentToFourth(propose(node))).toEqual([]);
    node.written(2);
    expect(sentToFourth(node.receive(2, accepted({ term: 1, match: 2 })))).toEqual([[2, 3]]);
  });

  test("gets its promotion at once", () => {
    expect(sentToFourth(requestChange(settledLeader(), promoting(4)))).toEqual([[2, 2]]);
  });

  test("gets its demotion once it is committed", () => {
    const node = leaderOf(votersUpTo(4));
    expect(sentToFourth(requestChange(node, { kind: "demote", id: nodeId(4) }))).toEqual([]);
    node.written(2);
    expect(sentToFourth(node.receive(2, accepted({ term: 1, match: 2 })))).toEqual([[2, 2]]);
  });
});

describe("a node that restarts with two configurations after its commit index", () => {
  const restarted = (id: number, ...history: Configuration[]) =>
    new MachineDriver({
      id,
      voters: history[0],
      log: logOf(1, 1),
      hardState: hardState(1),
      configurations: history.map((configuration, at) => ({ index: logIndex(at), configuration })),
    }).context;
  const withoutFourth = { ...three, removed: [{ id: nodeId(4), diskId: diskOf(4) }] };

  test("campaigns if they are its promotion and its removal", () => {
    expect(mayVote(restarted(4, withLearner, votersUpTo(4), withoutFourth))).toBe(true);
  });

  test("treats only a removal in the first as committed", () => {
    const grown = { ...withoutFourth, learners: [learner(5)] };
    expect(isRemoved(restarted(1, votersUpTo(4), withoutFourth, grown), nodeId(4))).toBe(true);
    expect(isRemoved(restarted(1, withLearner, votersUpTo(4), withoutFourth), nodeId(4))).toBe(
      false,
    );
  });

  test("trusts the disk bindings of the first, and counts no unbound founder", () => {
    const boundUpTo = (last: number) => votersUpTo(5, (id) => id <= last);
    const context = restarted(1, boundUpTo(0), boundUpTo(3), boundUpTo(4));
    expect(trustedDisk(context, nodeId(3))).toBe(diskOf(3));
    expect(trustedDisk(context, nodeId(4))).toBeNull();
    expect(countsTowardQuorum(context, nodeId(5), diskOf(5))).toBe(false);
  });
});
