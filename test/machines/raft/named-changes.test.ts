/** The changes of membership that named nodes cause: enrolling, naming and demoting. */
import { expect, test } from "bun:test";
import { configurationOf } from "../../../src/machines/raft/context";
import { addressOf, leaderOf, learner, requestChange, three } from "./member-fixtures";
import { diskOf } from "./raft-fixtures";

/** Voters 1 ("a"), 2 ("b") and 3 without a name; learner 4 ("d") stays, and 9 was removed. */
const CLUSTER = {
  voters: three.voters.map((voter, at) => ({ ...voter, name: ["a", "b"][at] })),
  learners: [{ ...learner(4, { stays: true }), name: "d" }],
  removed: [{ id: 9, diskId: diskOf(9) }],
};

/** Returns the refusal's code, or the voters, learners and removed IDs afterward. */
function outcomeOf(change: object, reachable: number[]): string {
  const node = leaderOf(CLUSTER);
  const { effects } = requestChange(node, change, reachable);
  const refusal = effects.find(({ type }) => type === "declineChange")?.refusal;
  if (refusal) return refusal.code;
  const { learners, removed, voters } = configurationOf(node.context);
  const show = ({ id, name = "", stays }) => `${id}${name}${stays ? "*" : ""}`;
  return [voters, learners, removed].map((members) => members.map(show).join(" ")).join(" | ");
}

const enroll = (name: string, replaces: number | null, fields = {}) => ({
  ...{ kind: "enroll", name, replaces, peerAddress: "new:1", diskId: "new disk" },
  ...fields,
});

test.each([
  ["a new name joins under an unused ID", enroll("e", null), [1, 2, 3], "1a 2b 3 | 4d* 10e | 9"],
  ["a voter is replaced by a learner", enroll("b", 2), [1, 3], "1a 3 | 4d* 10b | 9 2"],
  ["a learner that stays is replaced by one", enroll("d", 4), [1], "1a 2b 3 | 10d* | 9 4"],
  [
    "a member without a name is found by its address",
    enroll("c", 3, { peerAddress: addressOf(3) }),
    [1, 2],
    "1a 2b | 4d* 10c | 9 3",
  ],
  ["a reachable member is not replaced", enroll("b", 2), [1, 2, 3], "name_in_use"],
  ["a name that was taken meanwhile", enroll("b", null), [1, 3], "name_in_use"],
  ["a member that has gone meanwhile", enroll("e", 2), [1, 3], "name_in_use"],
  ["a repeated enrollment", enroll("b", 2, { diskId: diskOf(2) }), [1, 3], "name_in_use"],
  ["a replacement without a quorum", enroll("b", 2), [1], "quorum_lost"],
  ["an address in use", enroll("e", null, { peerAddress: addressOf(2) }), [1], "address_in_use"],
  ["a name is recorded", { kind: "name", id: 3, name: "c" }, [1], "1a 2b 3c | 4d* | 9"],
  ["a name in use", { kind: "name", id: 3, name: "d" }, [1], "name_in_use"],
  ["a name for no member", { kind: "name", id: 8, name: "h" }, [1], "unknown_member"],
  ["a voter is demoted", { kind: "demote", id: 2 }, [1, 3], "1a 3 | 4d* 2b | 9"],
  ["a demotion without a quorum", { kind: "demote", id: 2 }, [1, 2], "quorum_lost"],
  ["a demotion of the leader", { kind: "demote", id: 1 }, [1, 2, 3], "unknown_member"],
  ["a demotion of a learner", { kind: "demote", id: 4 }, [1, 2, 3], "unknown_member"],
])("%s", (_, change, reachable, outcome) => {
  expect(outcomeOf(change, reachable)).toBe(outcome);
});

test("an enrollment gets the highest ID, but none after it", () => {
  const enrollAfter = (id: number) => {
    const node = leaderOf({ ...CLUSTER, removed: [{ id, diskId: diskOf(9) }] });
    const { effects } = requestChange(node, enroll("e", null), [1, 2, 3]);
    const refusal = effects.find(({ type }) => type === "declineChange")?.refusal;
    return refusal?.detail ?? configurationOf(node.context).learners.at(-1)?.id;
  };
  expect(enrollAfter(2 ** 53 - 2)).toBe(2 ** 53 - 1);
  expect(enrollAfter(2 ** 53 - 1)).toStartWith("there is no next member ID");
});
