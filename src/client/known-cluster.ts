/** Remembers which cluster a client speaks with, because its endpoints may belong to two. */

export class KnownCluster {
  /** Named by the first answer that names one; nodes of older versions name none. */
  id: string | null = null;
  /** The cluster that each endpoint named last. */
  private readonly named = new Map<string, string>();
  /** Clusters that another one has replaced. */
  private readonly replaced = new Set<string>();

  /** Endpoints where the last request has met no node. */
  private readonly absent = new Set<string>();
  /** Endpoints that have named the present cluster at some time. */
  private readonly members = new Set<string>();

  /** Whether the client has moved on from the cluster `id`, as after a restore. */
  isReplaced(id: string | null): boolean {
    return id !== null && id !== this.id;
  }

  noteAbsent(endpoint: string): void {
    this.absent.add(endpoint);
  }

  /**
   * Notes who answered. Returns what is wrong where that is another cluster, else null.
   *
   * A cluster that was restored from a backup has another id at the same addresses. When no
   * endpoint is known to belong elsewhere, the client reports the new cluster once, then goes on
   * with it. It never goes back, because a load balancer before two clusters would alternate.
   * The new cluster may have fewer nodes, so absent endpoints do not count once the responding
   * endpoint has itself changed from the old cluster to the new one.
   */
  meet({ headers }: Response, endpoint: string): string | null {
    const named = headers.get("x-balsa-cluster");
    if (named === null) return null;
    this.named.set(endpoint, named);
    this.absent.delete(endpoint);
    const known = this.id ?? named;
    if (named === known) {
      this.id = known;
      this.members.add(endpoint);
      return null;
    }
    const hasChanged = this.members.has(endpoint);
    const other = [...this.named].find(
      ([at, cluster]) => cluster !== named && !(hasChanged && this.absent.has(at)),
    );
    if (other !== undefined) {
      return `${endpoint} belongs to cluster ${named}, but ${other[0]} to cluster ${other[1]}`;
    }
    if (this.replaced.has(named)) {
      return `${endpoint} belongs to cluster ${named}, which cluster ${known} had replaced`;
    }
    this.replaced.add(known);
    this.id = named;
    this.members.clear();
    for (const [at, cluster] of this.named) if (cluster === named) this.members.add(at);
    return `${endpoint} belongs to cluster ${named} now, before it was cluster ${known}`;
  }
}
