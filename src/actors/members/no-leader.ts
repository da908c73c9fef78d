/** Explains why a node has no leader, for logs, `GET /v1/why` and request errors. */
import { RECOVER_OR_RESTORE } from "../../machines/lost-majority";
import { isParticipating, mayVote } from "../../machines/raft/context";
import type { RaftContext } from "../../machines/raft/types";
import type { RaftActor } from "../raft/raft.actor";
import type { ClusterView } from "./cluster-view";
import {
  getReachability,
  missingQuorumMessage,
  type PeerReachability,
  quorumAmong,
  unreachableMessage,
} from "./peer-reachability";

export interface LeaderlessNode {
  readonly context: RaftContext;
  /** The outermost state of the Raft chart. */
  readonly state: string;
  readonly peers: readonly PeerReachability[];
  readonly uptimeMs: number;
}

/** Example: "2 voters needed, 1 reachable; node 3 unreachable for 14 s: connection refused". */
export function explainNoLeader(node: LeaderlessNode): string {
  const { context, peers, state, uptimeMs } = node;
  const quorum = quorumAmong(peers, context);
  if (quorum.reachable < quorum.needed) return missingQuorumMessage(peers, quorum, uptimeMs);
  if (context.lostEntries !== null) {
    const advice = adviseOnLostEntries(quorum.voters, context.log.lastIndex > 0);
    return (
      "this node has no contact with one and cannot vote: its log ends before index " +
      `${context.lostEntries.upTo}, up to which it may have acknowledged entries; ${advice}`
    );
  }
  if (!isParticipating(context)) return "this node has no contact with one and is not a voter yet";
  if (!mayVote(context)) return "this node has no contact with one";
  if (state !== "preCandidate" && state !== "candidate") {
    return "this node has no contact with one and will soon start an election";
  }
  const votes = `${context.election?.granted.size ?? 0} of ${quorum.needed} votes needed`;
  const activity =
    state === "candidate"
      ? `this node is requesting votes in term ${context.currentTerm}`
      : "this node is requesting pre-votes";
  const missing = peers
    .filter(({ healthy, voter }) => voter && !healthy)
    .map((peer) => unreachableMessage(peer, uptimeMs));
  return [`${activity}: ${votes}`, ...missing].join("; ");
}

/** Nothing can be salvaged from a node that has no entries left. */
function adviseOnLostEntries(voters: number, hasData: boolean): string {
  if (voters > 1) return RECOVER_OR_RESTORE;
  const restore =
    "no other voter has them, so put back any missing log file and restart, or restore a backup";
  return hasData ? `${restore}, or stop it and run \`balsa salvage\`` : restore;
}

/** Explains why the running node knows no leader. */
export function describeNoLeader(raft: RaftActor, view: ClusterView): string {
  const { context, roleStatus } = raft;
  const peers = getReachability(raft, view);
  return explainNoLeader({ context, state: roleStatus.state, peers, uptimeMs: view.uptimeMs });
}
