/** The check for rival clusters, with scripted replies from the listed peer. */
import { expect, test } from "bun:test";
import { RivalCheck } from "../../../src/actors/enrollment/rival-check";
import { followerContext } from "../../observe/static-diagnostics";
import { FakeClock } from "../../support/fake-clock";
import { recordingLogger } from "../../support/recording-logger";

const [A, B] = ["a", "b"].map((name) => ({ name, address: `${name}:1` }));
const CHECK_MS = 2_000;

const member = (nodeId: number, ids: number[], committedIndex: number, change = {}) => ({
  ...{ kind: "member", nodeId, diskId: `disk ${nodeId}`, clusterId: "one", hasLeader: true },
  committed: { voters: ids.map((id) => ({ id, diskId: `disk ${id}` })), learners: [], removed: [] },
  ...{ committedIndex, ...change },
});

/** Node "a" is node 1 of three, according to entry 5. */
function checking(reply, { link = {}, removed = [] } = {}) {
  const clock = new FakeClock();
  const { logger, take } = recordingLogger();
  const peer = { reply, inquiries: 0 };
  const [{ configuration }] = followerContext.configurations;
  const configurations = [{ index: 0, configuration: { ...configuration, removed } }];
  const check = new RivalCheck({
    ...{ clock, logger, electionTimeoutMs: 500, naming: { ...A, peers: [A, B] } },
    raft: { context: { ...followerContext, configurations } },
    roster: { state: () => member(1, [1, 2, 3], 5) },
    view: { links: () => [{ peer: 2, address: B.address, state: "backoff", ...link }] },
    inquire: (_to, _inquiry, done) => {
      peer.inquiries++;
      done(peer.reply);
    },
  });
  check.start();
  const causesAfter = (checks: number) => {
    clock.advance(checks * CHECK_MS);
    return check.rivals.map(({ cause }) => cause);
  };
  return { causesAfter, peer, take };
}

test("a rival is reported from the third check on, logged once, and cleared when gone", () => {
  const { causesAfter, peer, take } = checking(member(1, [1], 0, { clusterId: "two" }));
  expect([causesAfter(2), causesAfter(1), causesAfter(5)]).toEqual([[], ["founded"], ["founded"]]);
  expect(take()).toEqual([
    expect.stringMatching(/^error: rival cluster: b at b:1 .* cluster, two/),
  ]);
  peer.reply = { kind: "empty" };
  expect(causesAfter(1)).toEqual([]);
  expect(take()).toEqual(["info: b no longer responds as a member of a rival cluster"]);
});

test("a peer with an open link is not queried", () => {
  const { causesAfter, peer } = checking(null, { link: { state: "open" } });
  expect([causesAfter(5), peer.inquiries]).toEqual([[], 0]);
});

test.each([
  ["has dropped this node", member(2, [2], 9), {}],
  ["was dropped by this node", member(4, [1, 4], 3), {}],
  ["refuses this node as removed", member(2, [2], 3), { link: { refusal: { code: "removed" } } }],
  ["was removed here", member(4, [1, 4], 9), { removed: [{ id: 4, diskId: "disk 4" }] }],
])("a peer of the same cluster that %s is a rival while it has a leader", (_, reply, options) => {
  expect(checking(reply, options).causesAfter(3)).toEqual(["recovered"]);
  expect(checking({ ...reply, hasLeader: false }, options).causesAfter(3)).toEqual([]);
});

test.each([
  ["lags", member(2, [2, 3], 3)],
  ["is ahead", member(4, [1, 2, 3, 4], 9)],
  ["is joining", member(4, [2, 3], 0)],
  ["is down", { kind: "failed", reason: "connection refused" }],
])("a peer that %s is no rival", (_, reply) => {
  expect(checking(reply).causesAfter(5)).toEqual([]);
});
