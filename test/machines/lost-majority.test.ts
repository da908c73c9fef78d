import { expect, test } from "bun:test";
import { findLostMajority } from "../../src/machines/lost-majority";

const REPLIES = {
  member: { kind: "member", clusterId: "one", hasLeader: false },
  led: { kind: "member", clusterId: "one", hasLeader: true },
  truncated: { kind: "member", clusterId: "one", hasLeader: false, mayVote: false },
  rival: { kind: "member", clusterId: "two", hasLeader: false },
  down: { kind: "failed" },
  marked: { kind: "removed", clusterId: "one" },
  foreign: { kind: "removed", clusterId: "two" },
  wiped: { kind: "empty", diskId: "new" },
  founding: { kind: "empty", diskId: "recorded" },
};

test.each([
  ["marked marked member", "c"],
  ["marked wiped member", "c"],
  ["member marked", "a"],
  ["marked marked marked member down", "d,e"],
  ["marked member member", null],
  ["marked down member", null],
  ["marked foreign member", null],
  ["founding founding member", null],
  ["marked marked marked member led", null],
  ["wiped wiped truncated", null],
  ["marked marked marked member rival", null],
])("the voters %p need a recovery on %p", (states, survivors) => {
  const replies = states
    .split(" ")
    .map((state, at) => ({ name: "abcde"[at], reply: REPLIES[state] }));
  const voters = replies.map(({ name }) => ({ name, diskId: "recorded" }));
  const member = { clusterId: "one", hasLeader: false, committed: { voters, learners: [] } };
  expect(findLostMajority(member, replies)?.survivors.join() ?? null).toBe(survivors);
});
