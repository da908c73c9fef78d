/** What a node reports about itself, for each combination of the facts behind the report. */
import { expect, test } from "bun:test";
import { explainNoLeader } from "../../../src/actors/members/no-leader";
import { unreachableMessage } from "../../../src/actors/members/peer-reachability";
import { formatBytes } from "../../../src/actors/runtime/status-messages";
import { LocalStatus } from "../../../src/actors/status/local-status";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import { simulate } from "../../../src/simulation";
import { overriding } from "../../../src/simulation/runtime/overriding";
import { campaign, MachineDriver, preCampaign } from "../../machines/machine-driver";
import { inspect } from "../../support/inspect";

/** The status of node 1 in a new cluster, with some members of its sources replaced. */
function statusOver(node, { projection = {}, ...changes }) {
  const parts = { ...inspect(node) };
  for (const [name, members] of Object.entries(changes))
    parts[name] = overriding(parts[name], members);
  const { identity } = node.running;
  return new LocalStatus({ identity, projection, timing: { electionTimeoutMs: 500 } }, parts);
}
const [node] = simulate({ seed: 1, nodes: 3 }).nodes;
const ledBy = (leaderId: number | null) => ({ roleStatus: { state: "follower", leaderId } });

test("the first condition that fails is the reason why a node is not ready", () => {
  for (let bits = 0; bits < 2 ** 6; bits++) {
    const [isStopping, hasLeader, hasRecentLeader, isRestoring, isCaughtUp, isBehind] = [
      0, 1, 2, 3, 4, 5,
    ].map((bit) => Boolean((bits >> bit) & 1));
    const status = statusOver(node, {
      raft: ledBy(hasLeader ? 2 : null),
      lag: { hasRecentLeader, isCaughtUp, leaderCommit: 8 },
      projection: { isRestoring, appliedIndex: isBehind ? 7 : 8 },
    });
    status.stopping = isStopping;
    const isShortElection = isCaughtUp && hasRecentLeader;
    const [, reason] = [
      [isStopping, "this node is shutting down"],
      [!hasLeader && !isShortElection, expect.stringMatching(/^no leader: 2 voters needed/)],
      [isRestoring, "this node has not finished its restore yet"],
      [isCaughtUp, null],
      [isBehind, "this node has applied 7 of the 8 committed entries"],
      [true, "this node has not applied an entry of the current leader yet"],
    ].find(([applies]) => applies);
    expect([bits, status.notReadyReason()]).toEqual([bits, reason]);
  }
});

test("history, the vote, forming and the read timeout change at their exact bounds", () => {
  const hasHistory = (level) => statusOver(node, { projection: { level } }).hasHistory;
  expect([HISTORY_LEVEL - 1, HISTORY_LEVEL].map(hasHistory)).toEqual([false, true]);
  const isVoter = (id) =>
    statusOver(node, { raft: { configuration: { voters: [{ id }] } } }).isVoter;
  expect([1, 2].map(isVoter)).toEqual([true, false]);
  const isForming = (ids) =>
    statusOver(node, { roster: { unformedFounders: () => ids } }).isForming;
  expect([null, []].map(isForming)).toEqual([false, true]);
  expect([1499, 1501].map((ms) => statusOver(node, {}).readTimeoutMs(ms))).toEqual([1500, 1501]);
});

test("a size has the largest unit that it reaches", () => {
  expect([0, 1023, 1024, 1.5 * 2 ** 20, 2 ** 30, 2 ** 40, 2 ** 50].map(formatBytes)).toEqual([
    ...["0 bytes", "1023 bytes", "1 KiB", "1.5 MiB", "1 GiB", "1 TiB", "1024 TiB"],
  ]);
});

test.each([
  [null, "unreachable for 2 s: this node has no connection to it"],
  [{ state: "connecting" }, "unreachable for 2 s: this node is still connecting to it"],
  [{ state: "handshaking" }, "unreachable for 2 s: it accepted the connection but has not"],
  [{ state: "backoff" }, "unreachable for 2 s: this node is waiting to reconnect"],
  [
    { state: "backoff", reason: "no handshake within 1 s", isUnresponsive: true },
    "unreachable for 2 s: no handshake within 1 s: its host",
  ],
  [
    { state: "backoff", hasInbound: true },
    "reaches this node, but this node cannot reach it: this",
  ],
  [{ state: "open" }, "silent for 2 s: this node reaches it, but it has no connection"],
  [{ state: "open", hasInbound: true }, "silent for 2 s: its connection is open"],
])("a peer with the link %j is described as %p", (link, text) => {
  const peer = { id: 2, silenceMs: 2000, link: link && { reason: null, ...link } };
  expect(unreachableMessage(peer, 9000)).toStartWith(`node 2 ${text}`);
});

test("silence on a link does not imply that the peer's host is reachable", () => {
  const peer = { id: 2, silenceMs: 2000, link: { state: "backoff", reason: "silent for 1 s" } };
  expect(unreachableMessage(peer, 9000)).toBe("node 2 unreachable for 2 s: silent for 1 s");
});

test("a node without a leader names what it lacks", () => {
  const peer = (id, healthy, voter = true) => ({ id, healthy, voter, link: null, silenceMs: null });
  const explain = (facts: object, advance = (_) => {}, isSecondHealthy = true) => {
    const driver = new MachineDriver(facts);
    advance(driver);
    const peers = [peer(2, isSecondHealthy), peer(3, false), peer(5, false, false)];
    return explainNoLeader({ context: driver.context, state: driver.state, peers, uptimeMs: 9000 });
  };
  const missing = (id: number) =>
    `node ${id} unreachable since this node started 9 s ago: this node has no connection to it`;
  expect(explain({}, undefined, false)).toBe(
    `2 voters needed, 1 reachable; ${missing(2)}; ${missing(3)}`,
  );
  expect(explain({})).toEndWith("will soon start an election");
  expect(explain({ diskId: "another" })).toEndWith("is not a voter yet");
  expect(explain({ lostEntries: { upTo: 9, term: 0 } })).toContain("its log ends before index 9,");
  const votes = `votes needed; ${missing(3)}`;
  expect(explain({}, preCampaign)).toBe(`this node is requesting pre-votes: 1 of 2 ${votes}`);
  expect(explain({}, campaign)).toMatch(/^this node is requesting votes in term 1: \d of 2 votes/);
});
