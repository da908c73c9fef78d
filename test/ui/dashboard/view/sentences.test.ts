import { expect, test } from "bun:test";
import type { WhyAnswer } from "../../../../src/client";
import { type NodeView, nodeView } from "../../../../src/ui/dashboard/view/node-view";
import { headline, sentence, withoutAges } from "../../../../src/ui/dashboard/view/sentences";
import { liveOf, nodeStatus } from "../samples";

test("capitalizes a sentence and replaces 'this node' with the node's ID", () => {
  expect(sentence("this node leads term 2; nodes 1 and 3 follow this node", 2)).toBe(
    "Node 2 leads term 2; nodes 1 and 3 follow node 2",
  );
  expect(sentence("asking the cluster", null)).toBe("Asking the cluster");
});

test("joins a number and its unit with a no-break space", () => {
  expect(sentence("silent for 14 s, 3 of 3 days", null)).toBe("Silent for 14\u00a0s, 3 of 3 days");
});

test("removes elapsed times from the text for screen readers", () => {
  const at = (ms: number) =>
    withoutAges(`all is well: node 2 leads term 4, last contact ${ms} ms ago; 3 of 3 voters`);
  expect(at(5)).toBe("all is well: node 2 leads term 4; 3 of 3 voters");
  expect(at(99.5)).toBe(at(5));
  expect(withoutAges("node 2 unreachable for 14 s: connection refused")).toBe(
    "node 2 unreachable: connection refused",
  );
});

const why = (summary: string, hasLeader: boolean, leader = 1): WhyAnswer => ({
  ...{ node: 1, monotonic_ms: 1, wall_ms: 1, ok: false, summary, facts: [], followers: [] },
  leader: { id: leader, ok: hasLeader, says: "", voters: 3, needed: 2, reachable: 2 },
  ready: { ok: hasLeader, says: "" },
  writes: { ok: hasLeader, code: "", says: "", under_way: 0, limit: 1 },
  last_election: null,
});

test("an outdated headline says so, and claims no condition", () => {
  expect(headline(why("no leader", false), true, [], [], true)).toEqual({
    condition: "unknown",
    says: "Out of date: No leader",
  });
});

test("the headline distinguishes a degraded cluster from one that is down", () => {
  expect(headline(why("node 3 unreachable", true), true)).toEqual({
    condition: "degraded",
    says: "Reads and writes work. Node 3 unreachable",
  });
  expect(headline(why("no leader", false), true).condition).toBe("down");
  expect(headline({ ...why("all is well", true), ok: true }, true).condition).toBe("well");
  expect(headline(why("node 3 unreachable", true), false).condition).toBe("down");
  expect(headline(null, true).condition).toBe("unknown");
});

test("the headline mentions the last known state only if there is one", () => {
  expect(headline(why("all is well", true), false).says).toContain("last known state");
  expect(headline(null, false).says).toBe("No node responds.");
});

test("the headline reports an election before the next diagnosis does", () => {
  const healthy = { ...why("all is well: node 2 is the leader of term 1", true, 2), ok: true };
  const nodeIn = (id: number, state: string, term: number, isFresh = true) =>
    nodeView(nodeStatus(id), {
      live: liveOf(id, { state, term }),
      isFresh,
      hasReceivedFrame: true,
    });
  const saysOf = (...nodes: readonly NodeView[]) => headline(healthy, true, nodes).says;
  const dead = nodeIn(2, "leader.serving", 1, false);
  const follower = nodeIn(1, "follower.leased", 1);
  expect(saysOf(dead, follower)).toStartWith("Node 2, the leader, does not respond.");
  expect(saysOf(dead, follower, nodeIn(3, "preCandidate", 1))).toStartWith(
    "Election: node 3 has no leader",
  );
  const frozen = nodeIn(2, "leader.serving", 1);
  expect(saysOf(frozen, follower, nodeIn(3, "candidate", 2))).toBe(
    "Election: node 3 is requesting votes in term 2.",
  );
  expect(saysOf(frozen, follower, nodeIn(3, "preCandidate", 1))).toBe(
    "All is well: node 2 is the leader of term 1",
  );
});

test("the announced headline does not change with the ages in it", () => {
  expect(withoutAges(sentence("node 3 unreachable for 14 s: timeout", 1))).toBe(
    "Node 3 unreachable: timeout",
  );
  expect(withoutAges("node 3 unreachable for 5 s: no handshake within 2 s: it hangs")).toBe(
    "node 3 unreachable: no handshake within 2 s: it hangs",
  );
});
