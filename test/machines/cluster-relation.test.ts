import { expect, test } from "bun:test";
import { type History, type Relation, relation } from "../../src/machines/cluster-relation";
import { finalId, importedId, provisionalId, recoveredId } from "../../src/model/cluster-id";
import type { MemberState } from "../../src/model/enrollment";
import { clusterId, diskId, initialConfiguration, logIndex, nodeId } from "../../src/model/types";

const founded = clusterId("a".repeat(32));
const unrelated = clusterId("b".repeat(32));
const provisional = provisionalId(founded);
const restored = finalId(provisional, "1".repeat(16));
const recover = (id: typeof founded, digit: string) => recoveredId(id, digit.repeat(12));
const recovered = recover(founded, "2");

function member(id: number, voters: number[], index: number, hasLeader = true): MemberState {
  const committed = initialConfiguration(
    voters.map((one) => ({ id: nodeId(one), peerAddress: `n${one}:1`, diskId: diskId(`d${one}`) })),
  );
  return {
    kind: "member",
    nodeId: nodeId(id),
    diskId: diskId(`d${id}`),
    clusterId: founded,
    hasLeader,
    founders: committed,
    committed,
    committedIndex: logIndex(index),
  };
}

const TABLE: [name: string, own: History, other: History, expected: Relation][] = [
  ["equal IDs", founded, founded, "same"],
  ["equal recovered IDs", recovered, recovered, "same"],
  ["separately founded clusters", founded, unrelated, "foreign"],
  ["a restore and its result", provisional, restored, "same"],
  ["an import and its result", importedId(founded), restored, "same"],
  ["a restore and another cluster", provisional, unrelated, "foreign"],
  ["two restores of one backup", restored, finalId(provisional, "3".repeat(16)), "foreign"],
  ["a cluster and its recovery", founded, recovered, "successor"],
  ["a cluster and its second recovery", founded, recover(recovered, "3"), "successor"],
  ["a restore and the recovery of its result", provisional, recover(restored, "3"), "successor"],
  ["two recovered survivors", recovered, recover(founded, "3"), "forked"],
  ["a fork that was recovered again", recover(founded, "3"), recover(recovered, "4"), "successor"],
  ["recoveries of different clusters", recovered, recover(unrelated, "2"), "foreign"],
  ["a cluster and the recovery of another", unrelated, recovered, "foreign"],
  ["two members", member(1, [1, 2], 5), member(2, [1, 2], 5), "same"],
  ["a member and a later one", member(1, [1], 5), member(2, [1, 2], 9), "same"],
  ["a member and a joining node", member(1, [1], 9), member(2, [1], 5), "same"],
  ["a member and a removed one", member(1, [1], 9), member(2, [1, 2], 5, false), "same"],
  ["the sides of a recovery that kept the ID", member(1, [1], 9), member(2, [1, 2], 5), "forked"],
  ["a member and an ID", member(1, [1], 9), recovered, "successor"],
];

test.each(TABLE)("relates %s", (_name, own, other, expected) => {
  expect(relation(own, other)).toBe(expected);
  expect(relation(other, own)).toBe(expected === "successor" ? "ancestor" : expected);
});
