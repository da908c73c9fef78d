import { expect, test } from "bun:test";
import { describeLostMajority, findLostMajority } from "../../src/machines/lost-majority";

const REPLIES = {
  member: { kind: "member", clusterId: "one", hasLeader: false },
  led: { kind: "member", clusterId: "one", hasLeader: true },
  truncated: { kind: "member", clusterId: "one", hasLeader: false, mayVote: false },
  erased: { kind: "member", clusterId: "one", hasLeader: false, mayVote: false, hasData: false },
  unformed: { kind: "member", clusterId: "one", hasLeader: false, mayVote: true, hasData: false },
  rival: { kind: "member", clusterId: "two", hasLeader: false },
  down: { kind: "failed" },
  marked: { kind: "removed", clusterId: "one" },
  // Release 0.6.0 has refused it, and has not named the recovery.
  refused: { kind: "removed", clusterId: "one", exclusion: { address: "z", successor: null } },
  outdated: { kind: "removed", clusterId: "old", exclusion: { address: "z", successor: "one" } },
  foreign: { kind: "removed", clusterId: "two" },
  wiped: { kind: "empty", diskId: "new" },
  founding: { kind: "empty", diskId: "recorded" },
};

function find(states: string, voterCount?: number) {
  const kinds = states.split(" ");
  const voters = kinds
    .slice(0, voterCount)
    .map((_, at) => ({ name: "abcde"[at], diskId: "recorded" }));
  const committed = { voters, learners: [] };
  const replies = kinds.map((kind, at) => ({
    name: "abcde"[at],
    reply: { ...REPLIES[kind], committed },
  }));
  return findLostMajority(replies.find(({ reply }) => reply.kind === "member").reply, replies);
}

test.each([
  ["marked marked member", "c"],
  ["marked wiped member", "c"],
  ["member marked", "a"],
  ["marked marked marked member down", "d,e"],
  ["marked member member", null],
  ["refused refused member", null],
  ["wiped wiped wiped member outdated", "d,e"],
  ["marked down member", null],
  ["marked foreign member", null],
  ["founding founding member", null],
  ["marked marked marked member led", null],
  ["wiped wiped truncated", "c"],
  ["truncated member wiped", "a,b"],
  ["erased member wiped", "b"],
  ["erased down wiped", "b"],
  ["erased marked wiped", "b"],
  ["erased wiped wiped", ""],
  ["erased unformed wiped", ""],
  ["erased member member", null],
  ["erased member down", null],
  ["unformed wiped wiped", null],
  ["marked marked marked member rival", null],
])("the voters %p need a recovery on %p", (states, survivors) => {
  expect(find(states)?.survivors.join() ?? null).toBe(survivors);
});

test("a member without data draws no conclusion if there are nodes that it does not know", () => {
  expect(find("erased wiped wiped down down", 3)).toBeNull();
});

test("the advice is a restore if no node has data, and otherwise begins with a comparison", () => {
  const advice = (states: string) => describeLostMajority(find(states));
  expect(advice("erased wiped wiped")).toContain("balsa restore");
  expect(advice("erased wiped wiped")).not.toContain("balsa recover");
  expect(advice("truncated wiped wiped")).toContain("if a backup has more");
  expect(advice("erased member wiped")).toMatch(/previews.*even damaged.*balsa salvage.*--yes/);
});
