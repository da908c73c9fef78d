/** How the other members are reached from here, and the sentences that say so. */
import { configurationOf, isVoter, majority, peersOf } from "../../machines/raft/context";
import type { RaftContext } from "../../machines/raft/types";
import type { ClusterStatus } from "../../model/cluster-status";
import type { NodeId } from "../../model/types";
import type { LinkStatus } from "../links/transport";
import type { RaftHost } from "../raft-host";
import { duration } from "../status/phrases";
import type { ClusterView } from "./cluster-view";

/** Another member, as it is reached from here. */
export interface Reach {
  readonly id: NodeId;
  readonly voter: boolean;
  /**
   * Heard from within two election timeouts, and reached. Followers say nothing to each other:
   * where the link to a peer is open, its silence counts only from when this node began to ask it.
   */
  readonly healthy: boolean;
  /**
   * Since its last message or other sign of life, or since this node began to ask it in vain; null
   * where neither ever was. **Units**: ms.
   */
  readonly silenceMs: number | null;
  /** What it last said of its disk. */
  readonly hasRoom: boolean;
  /** On which this node sends to it; null where it is not dialled. */
  readonly link: LinkStatus | null;
}

/** How every other member is reached from this node. */
export function reachOf(host: RaftHost, view: ClusterView): readonly Reach[] {
  const { context } = host;
  const links = view.links();
  return peersOf(context).map((id) => {
    const link = links.find(({ peer }) => peer === id) ?? null;
    const isOpen = link?.state === "open";
    const signMs = view.msSince(link?.aliveMs ?? null);
    // A peer may answer pings and still say nothing to what this node asks.
    const linkMs = isOpen ? (view.askingMs ?? signMs) : signMs;
    return {
      id,
      voter: isVoter(context, id),
      healthy: view.isHealthy(id) || (isOpen && view.isRecent(view.askingMs ?? 0)),
      silenceMs: least(view.silenceMs(id), linkMs),
      hasRoom: !context.fullDisks.has(id),
      link,
    };
  });
}

const least = (a: number | null, b: number | null): number | null =>
  a === null || b === null ? (a ?? b) : Math.min(a, b);

/** Voters, how many of them decide, and how many are reached, this node among them. */
export function quorumAmong(
  peers: readonly Reach[],
  context: RaftContext,
): ClusterStatus["quorum"] {
  const voters = configurationOf(context).voters.length;
  const others = peers.filter(({ healthy, voter }) => voter && healthy).length;
  const self = isVoter(context, context.id) ? 1 : 0;
  return { voters, needed: majority(voters), reachable: others + self };
}

/** "2 voters needed, 1 reachable; node 2 unreachable for 14 s: connection refused". */
export function missingQuorumSentence(
  peers: readonly Reach[],
  { needed, reachable }: Pick<ClusterStatus["quorum"], "needed" | "reachable">,
  uptimeMs: number,
): string {
  const missing = peers.filter(({ healthy, voter }) => voter && !healthy);
  const sentences = missing.map((peer) => unreachableSentence(peer, uptimeMs));
  return [`${needed} voters needed, ${reachable} reachable`, ...sentences].join("; ");
}

/** Silence that a link which is open does not explain. */
const isDeaf = (reason: string | null): boolean =>
  reason !== null && /^(silent for|no greeting within)/.test(reason);

/** "node 2 unreachable for 14 s: connection refused". */
export function unreachableSentence({ id, link, silenceMs }: Reach, uptimeMs: number): string {
  const isOpen = link?.state === "open";
  if (!isOpen && link?.isHeard)
    return `node ${id} reaches this node, but this node cannot reach it: ${whySilent(link)}`;
  const since =
    silenceMs === null
      ? `${isOpen ? "silent" : "unreachable"} since this node started ${duration(uptimeMs)} ago`
      : `${isOpen ? "silent" : "unreachable"} for ${duration(silenceMs)}`;
  return `node ${id} ${since}: ${whySilent(link)}`;
}

function whySilent(link: LinkStatus | null): string {
  if (link === null) return "this node has no connection to it";
  if (link.state === "open" && !link.isHeard) {
    return "this node reaches it, but it has no connection to this node";
  }
  if (link.state === "open") {
    return (
      "its connection is open, so its process is stopped, or it follows a leader that this node " +
      "does not hear"
    );
  }
  const reason = link.reason ?? `its connection is ${link.state}`;
  return isDeaf(link.reason) ? `${reason}: its machine answers, but its process does not` : reason;
}
