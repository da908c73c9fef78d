/**
 * Decides whether the connection of a renewal that has timed out waits for its late response, and
 * then serves another renewal. In a crowd, a new handshake can take longer than the lease has left:
 *
 *     0 s   a renewal goes to A, on the client's only connection
 *     2 s   it times out, and its retries wait for handshakes at B and C
 *     3 s   the response of A arrives, and the connection returns to its pool
 *     5 s   the retry at A succeeds on that connection
 *
 * But an endpoint may be a balancer, where only a new connection leaves a slow node. So a client
 * with a single endpoint keeps none, and others keep the same connection again only if they have
 * failed to get a new one.
 */

/** How long a kept connection waits for its response. */
export const LATE_RESPONSE_MS = 10_000;

/** The state of one client. */
export class SlowRenewals<Origin> {
  /** Where a connection waits. Each origin has at most one, so none pile up at a frozen node. */
  private readonly waitingAt = new Set<Origin>();
  /** These two describe the time since a renewal last got its response in time. */
  private kept = new WeakSet<object>();
  private lacksConnections = false;

  constructor(readonly endpointCount: number) {}

  onTimelyResponse(): void {
    this.kept = new WeakSet();
    this.lacksConnections = false;
  }

  /** Called when a renewal has timed out while it waited for a connection. */
  onNoConnection(): void {
    this.lacksConnections = true;
  }

  /** Returns whether to keep the connection. If so, call `onWaitEnded` later. */
  tryKeep(origin: Origin, connection: object): boolean {
    if (this.endpointCount === 1 || this.waitingAt.has(origin)) return false;
    if (this.kept.has(connection) && !this.lacksConnections) return false;
    this.kept.add(connection);
    this.waitingAt.add(origin);
    return true;
  }

  /** Called when the kept connection has received its response, or has closed. */
  onWaitEnded(origin: Origin): void {
    this.waitingAt.delete(origin);
  }
}
