/** Builds synthetic evidence for `why`. */

import type { Diagnostics } from "../../src/actors/status/diagnostics";
import type { Progress } from "../../src/machines/raft/progress";
import type { RaftContext } from "../../src/machines/raft/types";
import { logIndex, type NodeId, nodeId } from "../../src/model/types";
import type { HealthInputs } from "../../src/observe/why/evidence";
import { followerContext, healthyDiagnostics } from "./static-diagnostics";

/** Evidence for a healthy follower, with overrides. */
export const evidence = (
  diagnostics: Partial<Diagnostics>,
  change: Partial<HealthInputs> = {},
): HealthInputs => ({
  diagnostics: healthyDiagnostics(diagnostics),
  state: "follower.leased",
  inStateMs: 3_000,
  lastElection: null,
  clockAnomaly: null,
  certificates: [],
  exposure: null,
  stalledForMs: () => 0,
  ...change,
});

/** Node 1 as the leader, with the given match indexes for nodes 2 and 3. */
export function leading(matches: readonly [number, number], change: Partial<RaftContext> = {}) {
  const leadership = {
    firstIndex: logIndex(5),
    progress: new Map<NodeId, Progress>(),
    matchIndex: new Map(matches.map((match, at) => [nodeId(at + 2), logIndex(match)])),
    round: 1,
    acknowledgedRound: new Map(),
    quorumRound: 0,
    waitingReads: [],
    responded: new Set<never>(),
    respondedBefore: new Set<never>(),
    replaying: new Set<never>(),
    transferTo: nodeId(3),
    hasSentTimeoutNow: false,
    graceChecks: 0,
    catchUp: new Map(),
  };
  const context: RaftContext = { ...followerContext, leaderId: nodeId(1), leadership, ...change };
  return { context, leaderId: nodeId(1), role: "Leader" } as const;
}
