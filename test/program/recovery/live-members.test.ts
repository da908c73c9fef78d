/** The check that precedes a recovery, with scripted replies from the other four voters. */
import { expect, test } from "bun:test";
import { nextGeneration } from "../../../src/model/lineage";
import {
  checkLiveMembers,
  findOtherClusters,
  probeMembers,
} from "../../../src/program/recovery/live-members";

const voters = [..."abcde"].map((name, at) => ({
  ...{ id: at + 1, name },
  ...{ peerAddress: `${name}:1`, diskId: `disk ${at + 1}` },
}));
const configuration = { voters, learners: [], removed: [] };
const member = (nodeId: number, change = {}) => ({
  ...{ kind: "member", nodeId, diskId: `disk ${nodeId}`, clusterId: "one", hasLeader: false },
  ...change,
});
const SILENT = { kind: "failed", reason: "no answer" };
const REFUSING = { kind: "failed", reason: "--backup-to has a backup", mayVote: false };
const VIEW = { self: voters[0], mayVote: true, clusterId: "one", configuration };
const probe = (replies) => probeMembers(VIEW, async (_, { name }) => replies[name] ?? null);
const check = async (replies, mayVote = true) =>
  checkLiveMembers({ ...VIEW, mayVote }, await probe(replies));
const SUCCESSOR = nextGeneration("one", "1".repeat(12));

test("names other clusters, also if only a peer has reached them", async () => {
  const others = async (replies) => findOtherClusters(VIEW, await probe(replies));
  const two = { clusterId: "two" };
  expect(await others({ b: member(2, two), c: member(3, two), d: member(4) })).toEqual([
    expect.stringContaining("another cluster, two, answers at b:1 and c:1"),
  ]);
  const exclusion = { address: "e:1", successor: SUCCESSOR };
  expect(await others({ b: { kind: "removed", clusterId: "one", exclusion } })).toEqual([
    expect.stringContaining(`cluster ${SUCCESSOR} at e:1`),
  ]);
});

test.each([
  [{ b: member(9, { hasLeader: true }) }, "still has a leader, according to node b at b:1"],
  [{ b: member(2), c: member(3) }, "node b at b:1 and node c at c:1 are a majority"],
  [{ b: member(2, { hasLeader: true, clusterId: SUCCESSOR }) }, "keep this node stopped"],
  [{ b: member(2), c: SILENT }, "the state of node c at c:1 (no answer) is unknown"],
])("warns of a cluster that may have a quorum (%#)", async (replies, warning) => {
  expect(await check(replies)).toContain(warning);
});

test("does not count this node if it cannot vote", async () => {
  const two = { b: member(2), c: member(3) };
  expect(await check(two, false)).toBeNull();
  expect(await check({ ...two, d: member(4) }, false)).toStartWith("the running node b");
});

test.each([
  ["down", {}],
  ["a minority", { b: member(2) }],
  ["a silent minority", { b: SILENT }],
  ["empty", { b: { kind: "empty" }, c: { kind: "empty" } }],
  ["refusing to found a cluster", { b: REFUSING, c: REFUSING }],
  ["on other disks", { b: member(2), c: member(3, { diskId: "new" }) }],
  ["unable to vote", { b: member(2), c: member(3, { mayVote: false }) }],
  ["other members", { b: member(2), c: member(7) }],
  ["in another cluster", { b: member(2, { clusterId: "two", hasLeader: true }) }],
])("allows a recovery if the other nodes are %s", async (_, replies) => {
  expect(await check(replies)).toBeNull();
});
