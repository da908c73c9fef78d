/** Tracks the cluster ID, to detect endpoints that belong to different clusters. */
import { isSuccessor } from "../../model/lineage";
import type { ResponseHead } from "./transport";

/** Returns the role and the term of the responding node. The role is null if it has no leader. */
export function leadershipOf({ headers }: ResponseHead): {
  readonly role: "leader" | "follower" | null;
  readonly term: number;
} {
  const leader = headers.get("x-balsa-leader");
  if (leader === null) return { role: null, term: 0 };
  const role = leader === headers.get("x-balsa-node") ? "leader" : "follower";
  return { role, term: Number(headers.get("x-balsa-term")) || 0 };
}

export class KnownCluster {
  /** The cluster ID from the first response that includes one. Older nodes send none. */
  id: string | null = null;
  /** The cluster ID that each endpoint reported last. */
  private readonly reportedIds = new Map<string, string>();
  /** Clusters that another one has replaced. */
  private readonly replaced = new Set<string>();

  /** Endpoints where the last request reached no node. */
  private readonly absent = new Set<string>();
  /** Endpoints that have reported the current cluster ID. */
  private readonly members = new Set<string>();

  /** The term of each endpoint whose last response named another node as the leader. */
  readonly followerTerms = new Map<string, number>();

  /** Whether the client has moved on from the cluster `id`, as after a restore. */
  isReplaced(id: string | null): boolean {
    return id !== null && id !== this.id;
  }

  markUnreachable(endpoint: string): void {
    this.absent.add(endpoint);
  }

  /**
   * Records the cluster ID of a response. Returns an error message on a mismatch, or null.
   *
   * A cluster restored from a backup has a new ID at the same addresses. If no endpoint is known to
   * belong to another cluster, the client reports the new ID once and then adopts it. It never
   * switches back, because a load balancer in front of two clusters would make it alternate. The
   * new cluster may have fewer nodes, so unreachable endpoints are ignored once the responding
   * endpoint has itself changed from the old cluster to the new one, or its cluster was recovered
   * from the old one.
   */
  checkResponse(response: ResponseHead, endpoint: string): string | null {
    const { role, term } = leadershipOf(response);
    if (role === "follower") this.followerTerms.set(endpoint, term);
    else this.followerTerms.delete(endpoint);
    const reported = response.headers.get("x-balsa-cluster");
    if (reported === null) return null;
    this.reportedIds.set(endpoint, reported);
    this.absent.delete(endpoint);
    const known = this.id ?? reported;
    if (reported === known) {
      this.id = known;
      this.members.add(endpoint);
      return null;
    }
    const hasChanged = this.members.has(endpoint) || isSuccessor(reported, known);
    const other = [...this.reportedIds].find(
      ([at, cluster]) => cluster !== reported && !(hasChanged && this.absent.has(at)),
    );
    if (other !== undefined) {
      return `${endpoint} belongs to cluster ${reported}, but ${other[0]} to cluster ${other[1]}`;
    }
    if (this.replaced.has(reported)) {
      return `${endpoint} belongs to cluster ${reported}, which was replaced by cluster ${known}`;
    }
    this.replaced.add(known);
    this.id = reported;
    this.members.clear();
    for (const [at, cluster] of this.reportedIds) if (cluster === reported) this.members.add(at);
    return `${endpoint} now belongs to cluster ${reported} instead of cluster ${known}`;
  }
}
