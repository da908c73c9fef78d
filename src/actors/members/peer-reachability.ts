/** Computes the reachability of other members and formats it for diagnostics. */
import { configurationOf, isVoter, majority, peersOf } from "../../machines/raft/context";
import type { RaftContext } from "../../machines/raft/types";
import type { ClusterStatus } from "../../model/cluster-status";
import type { NodeId } from "../../model/types";
import type { LinkStatus } from "../links/transport";
import type { RaftActor } from "../raft/raft.actor";
import { duration } from "../runtime/status-messages";
import type { ClusterView } from "./cluster-view";

/** The reachability of another member from this node. */
export interface PeerReachability {
  readonly id: NodeId;
  readonly voter: boolean;
  /**
   * Whether the peer is reachable and responded within two election timeouts. Followers exchange no
   * messages, so silence on an open link counts only from when this node started to campaign or
   * lead.
   */
  readonly healthy: boolean;
  /**
   * Time since the peer's last sign of activity, or since this node started waiting for a reply.
   * Null if neither has happened.
   */
  readonly silenceMs: number | null;
  /** Whether the peer last reported free disk space. */
  readonly hasFreeSpace: boolean;
  /** The outbound link, or null if there is none. */
  readonly link: LinkStatus | null;
}

/** Returns the reachability of every other member. */
export function getReachability(raft: RaftActor, view: ClusterView): readonly PeerReachability[] {
  const { context } = raft;
  const links = view.links();
  return peersOf(context).map((id) => {
    const link = links.find(({ peer }) => peer === id) ?? null;
    const isOpen = link?.state === "open";
    const sinceAliveMs = view.msSince(link?.aliveMs ?? null);
    const voter = isVoter(context, id);
    // Only a leader sends Raft messages to a learner.
    const expectingMs = voter || context.leadership !== null ? view.expectingRepliesMs : null;
    // A peer can reply to pings and still ignore Raft messages.
    const linkMs = isOpen ? (expectingMs ?? sinceAliveMs) : sinceAliveMs;
    return {
      id,
      voter,
      healthy: view.isHealthy(id) || (isOpen && view.isRecent(expectingMs ?? 0)),
      silenceMs: minOrNull(view.silenceMs(id), linkMs),
      hasFreeSpace: !context.fullDisks.has(id),
      link,
    };
  });
}

const minOrNull = (a: number | null, b: number | null): number | null =>
  a === null || b === null ? (a ?? b) : Math.min(a, b);

/** Returns the number of voters, the quorum size, and the reachable voters including this node. */
export function quorumAmong(
  peers: readonly PeerReachability[],
  context: RaftContext,
): ClusterStatus["quorum"] {
  const voters = configurationOf(context).voters.length;
  const others = peers.filter(({ healthy, voter }) => voter && healthy).length;
  const self = isVoter(context, context.id) ? 1 : 0;
  return { voters, needed: majority(voters), reachable: others + self };
}

/** Example: "2 voters needed, 1 reachable; node 2 unreachable for 14 s: connection refused". */
export function missingQuorumMessage(
  peers: readonly PeerReachability[],
  { needed, reachable }: Pick<ClusterStatus["quorum"], "needed" | "reachable">,
  uptimeMs: number,
): string {
  const missing = peers.filter(({ healthy, voter }) => voter && !healthy);
  const sentences = missing.map((peer) => unreachableMessage(peer, uptimeMs));
  return [`${needed} voters needed, ${reachable} reachable`, ...sentences].join("; ");
}

/** Example: "node 2 unreachable for 14 s: connection refused". */
export function unreachableMessage(
  { id, link, silenceMs }: PeerReachability,
  uptimeMs: number,
): string {
  const isOpen = link?.state === "open";
  if (!isOpen && link?.hasInbound)
    return `node ${id} reaches this node, but this node cannot reach it: ${explainSilence(link)}`;
  const since =
    silenceMs === null
      ? `${isOpen ? "silent" : "unreachable"} since this node started ${duration(uptimeMs)} ago`
      : `${isOpen ? "silent" : "unreachable"} for ${duration(silenceMs)}`;
  return `node ${id} ${since}: ${explainSilence(link)}`;
}

const UNOPENED_LINK_REASONS = {
  connecting: "this node is still connecting to it",
  handshaking: "it accepted the connection but has not completed the handshake",
  backoff: "this node is waiting to reconnect",
};

function explainSilence(link: LinkStatus | null): string {
  if (link === null) return "this node has no connection to it";
  if (link.state === "open" && !link.hasInbound) {
    return "this node reaches it, but it has no connection to this node";
  }
  if (link.state === "open") {
    return (
      "its connection is open, so its process is stopped, its disk or the link is slow, or it " +
      "follows a leader that this node does not hear"
    );
  }
  const reason = link.reason ?? UNOPENED_LINK_REASONS[link.state];
  return link.isUnresponsive
    ? `${reason}: its host is reachable, but its process does not respond`
    : reason;
}
