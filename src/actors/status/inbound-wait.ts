/**
 * Delays a voter's first readiness until each voter that it reaches has connected back. After a
 * restart at a new IP address, a follower's DNS cache may still have the former one. If the leader
 * stopped then, these two could not elect another.
 *
 * A node does not wait for its own dials. Otherwise one stale name after a full restart would leave
 * every node unready, although a quorum works.
 */
import type { NodeId } from "../../model/types";
import type { PeerReachability } from "../members/peer-reachability";

/** DNS caches often last 30 s, and a dial of the former address can take 5 s more to be retried. */
export const INBOUND_WAIT_MS_MAX = 35_000;

export class InboundWait {
  private isOver = false;

  /** Returns a voter to wait for, or null. Call it only if the node is otherwise ready. */
  awaitedVoter(peers: readonly PeerReachability[], uptimeMs: number): NodeId | null {
    if (this.isOver || uptimeMs >= INBOUND_WAIT_MS_MAX) return null;
    const links = peers.flatMap(({ link, voter }) => (voter && link) || []);
    const oneWay = links.find(({ hasInbound, state }) => state === "open" && !hasInbound);
    if (oneWay !== undefined) return oneWay.peer;
    // A voter whose first dial is still pending may be down, so it delays nothing. It may also be
    // distant, so the wait can still begin when that dial succeeds.
    this.isOver = links.every(({ reason, state }) => state === "open" || reason !== null);
    return null;
  }
}
