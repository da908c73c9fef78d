import { expect, test } from "bun:test";
import {
  chooseShownNode,
  findLeader,
  nodeView,
  parseRole,
  roleTitle,
} from "../../../../src/ui/dashboard/view/node-view";
import { liveOf, nodeStatus } from "../samples";

const fresh = (state: string, term = 3) =>
  ({ live: liveOf(1, { state, term }), isFresh: true, hasReceivedFrame: true }) as const;

test("prefers a node's own recent frame to the cluster status", () => {
  expect(nodeView(nodeStatus(1), fresh("leader.serving"))).toMatchObject({
    connectivity: "live",
    role: "leader",
    state: "leader.serving",
    term: 3,
    log: { snapshotIndex: 0, appliedIndex: 10, commitIndex: 11, lastIndex: 12 },
  });
});

test("uses the cluster status for a node that the page has never reached", () => {
  const silent = { live: null, isFresh: false, hasReceivedFrame: false };
  expect(nodeView(nodeStatus(2, { role: "Leader" }), silent)).toMatchObject({
    connectivity: "indirect",
    role: "leader",
    state: null,
    term: 2,
    log: { appliedIndex: 4, commitIndex: 5, lastIndex: 6 },
  });
  expect(nodeView(nodeStatus(2, { healthy: false, role: null }), silent)).toMatchObject({
    connectivity: "lost",
    role: "unknown",
  });
  expect(nodeView(nodeStatus(2, { commit_index: null }), silent).log).toBeNull();
});

test("marks a node as lost when its stream ends, even if the status says it is healthy", () => {
  const lost = { ...fresh("leader.serving"), isFresh: false };
  expect(nodeView(nodeStatus(1, { healthy: true }), lost)).toMatchObject({
    connectivity: "lost",
    isHealthy: true,
    term: 3,
  });
});

test("picks the reachable leader with the highest term", () => {
  const old = nodeView(nodeStatus(1), fresh("leader.serving", 3));
  const young = nodeView(nodeStatus(2), fresh("leader.transferring", 4));
  const gone = nodeView(nodeStatus(3), { ...fresh("leader.serving", 5), isFresh: false });
  expect(findLeader([old, young, gone])?.id).toBe(2);
  expect(findLeader([gone, nodeView(nodeStatus(2), fresh("candidate"))])).toBeNull();
});

test("maps state paths to the roles of the Raft paper", () => {
  const paths = ["leader.leaving", "follower.leased", "preCandidate", "candidate", "joining", null];
  expect(paths.map(parseRole)).toEqual([
    "leader",
    "follower",
    "candidate",
    "candidate",
    "joining",
    "unknown",
  ]);
  expect(roleTitle("candidate", "preCandidate")).toBe("Pre-candidate");
  expect(roleTitle("candidate", "candidate")).toBe("Candidate");
});

test("shows the leader while it responds, and otherwise a node that does", () => {
  const shown = (...lost) => {
    const nodes = [1, 2, 3].map((id) => ({
      id,
      connectivity: lost.includes(id) ? "lost" : "live",
    }));
    return chooseShownNode(nodes, [2, 3]).id;
  };
  expect([shown(), shown(2), shown(2, 3), shown(1, 2, 3)]).toEqual([2, 3, 1, 2]);
});
