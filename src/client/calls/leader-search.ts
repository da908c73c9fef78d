/**
 * Moves a client that writes through a follower to the leader, if that is one of its endpoints.
 * Responses name the leader by its ID, so the client asks the other endpoints who they are. It does
 * that in the background, and no write waits for an endpoint that may be down.
 */
import type { Attempts } from "../http/attempts";
import type { Endpoints } from "../http/endpoints";
import { leadershipOf } from "../http/known-cluster";

/** A program that writes less often than this, such as one command, sends no extra request. */
const FORWARDED_WRITES_MIN = 3;
/** The delay before the leader of the same term is searched for again. */
const SEARCH_INTERVAL_MS = 10_000;

export class LeaderSearch {
  private forwardedWrites = 0;
  private searchedTerm: number | null = null;
  private searchedAtMs = 0;

  constructor(
    private readonly attempts: Attempts,
    private readonly endpoints: Endpoints,
  ) {}

  /** Records a successful write at `endpoint`. */
  onWritten(endpoint: string): void {
    const { cluster, runtime } = this.attempts;
    const term = cluster.followerTerms.get(endpoint);
    if (term === undefined || endpoint !== this.endpoints.current) return;
    if (++this.forwardedWrites < FORWARDED_WRITES_MIN) return;
    const nowMs = runtime.nowMs();
    if (term === this.searchedTerm && nowMs - this.searchedAtMs < SEARCH_INTERVAL_MS) return;
    this.forwardedWrites = 0;
    this.searchedTerm = term;
    this.searchedAtMs = nowMs;
    for (const other of this.endpoints.all) {
      if (other !== endpoint) void this.moveIfLeader(other, endpoint, term);
    }
  }

  private async moveIfLeader(candidate: string, follower: string, termMin: number): Promise<void> {
    const { attempts, endpoints } = this;
    const response = await attempts.probe(candidate, "/readyz");
    if (response?.ok !== true || endpoints.current !== follower) return;
    const { role, term } = leadershipOf(response);
    const isSameCluster = response.headers.get("x-balsa-cluster") === attempts.cluster.id;
    // A deposed leader that is cut off still claims an earlier term.
    if (isSameCluster && role === "leader" && term >= termMin) endpoints.moveTo(candidate);
  }
}
