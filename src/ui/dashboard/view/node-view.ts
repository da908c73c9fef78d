/** Builds the view of a node from its live stream, falling back to the cluster status. */
import type { LiveAnswer, NodeStatus } from "../../../client/index";

/**
 * How the page gets a node's state:
 * - `live`: its own stream is delivering frames.
 * - `indirect`: the page has no stream from it, but the gateway (the node it queries) reaches it.
 * - `lost`: its stream has closed or stalled, or the gateway cannot reach it either.
 */
type Connectivity = "live" | "indirect" | "lost";

export interface LogIndexes {
  readonly snapshotIndex: number;
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly lastIndex: number;
}

export interface NodeView {
  readonly id: number;
  readonly name?: string;
  readonly address: string | null;
  readonly connectivity: Connectivity;
  readonly role: Role;
  /** Dotted path of its state in the Raft statechart; null where only its role is known. */
  readonly state: string | null;
  readonly term: number | null;
  readonly voter: boolean;
  readonly leaderPriority?: number | undefined;
  /** Whether the gateway reaches it. */
  readonly isHealthy: boolean;
  /** As last reported. */
  readonly log: LogIndexes | null;
}

/** What a node reports of itself. */
interface StreamState {
  readonly live: LiveAnswer | null;
  /** Its last frame is recent. */
  readonly isFresh: boolean;
  /** A frame has arrived since the page was opened. */
  readonly hasReceivedFrame: boolean;
}

/** Combines the status with the node's own report. */
export function nodeView(status: NodeStatus, own: StreamState): NodeView {
  const connectivity = determineConnectivity(status, own);
  const live = own.live;
  const usesStream = live !== null && connectivity !== "indirect";
  return {
    id: status.id,
    ...(status.name !== undefined && { name: status.name }),
    address: status.address,
    connectivity,
    role: usesStream ? parseRole(live.state) : roleFromStatus(status),
    state: usesStream ? live.state : null,
    term: usesStream ? live.term : status.term,
    voter: status.voter,
    leaderPriority: status.leader_priority,
    isHealthy: status.healthy,
    log: usesStream ? indexesFromFrame(live) : indexesFromStatus(status),
  };
}

function determineConnectivity(
  status: NodeStatus,
  { isFresh, hasReceivedFrame }: StreamState,
): Connectivity {
  if (isFresh) return "live";
  return status.healthy && !hasReceivedFrame ? "indirect" : "lost";
}

const roleFromStatus = ({ role }: NodeStatus): Role =>
  role === null ? "unknown" : parseRole(role.toLowerCase());

const indexesFromFrame = ({ log }: LiveAnswer): LogIndexes => ({
  snapshotIndex: log.snapshot_index ?? 0,
  appliedIndex: log.applied_index,
  commitIndex: log.commit_index,
  lastIndex: log.last_index,
});

function indexesFromStatus(status: NodeStatus): LogIndexes | null {
  const { applied_index: applied, commit_index: commit, last_log_index: last } = status;
  if (applied === null || commit === null || last === null) return null;
  return {
    snapshotIndex: status.snapshot_index ?? 0,
    appliedIndex: applied,
    commitIndex: commit,
    lastIndex: last,
  };
}

/** The leader: of the reachable nodes in that role, the one with the highest term. */
export function findLeader(nodes: readonly NodeView[]): NodeView | null {
  const leaders = nodes.filter(
    ({ role, connectivity }) => role === "leader" && connectivity !== "lost",
  );
  return leaders.toSorted((one, other) => (other.term ?? 0) - (one.term ?? 0))[0] ?? null;
}

/** The roles of the Raft paper, plus `joining` and `unknown`. */
export type Role = "leader" | "candidate" | "follower" | "joining" | "unknown";

/** Maps a state path such as `leader.serving` to a role. A pre-candidate is a candidate. */
export function parseRole(path: string | null): Role {
  switch (path?.split(".", 1)[0]) {
    case "leader":
      return "leader";
    case "candidate":
    case "preCandidate":
      return "candidate";
    case "follower":
      return "follower";
    case "joining":
      return "joining";
    default:
      return "unknown";
  }
}

const TITLES: Readonly<Record<Role, string>> = {
  leader: "Leader",
  candidate: "Candidate",
  follower: "Follower",
  joining: "Joining",
  unknown: "Unknown",
};

/** The title of a role; a pre-candidate has its own. */
export const roleTitle = (role: Role, path: string | null = null): string =>
  path === "preCandidate" ? "Pre-candidate" : TITLES[role];

/** Returns the first of the `preferred` nodes that responds, or else any node that does. */
export function chooseShownNode(
  nodes: readonly NodeView[],
  preferred: readonly (number | null)[],
): NodeView | null {
  const ranked = [...preferred.flatMap((id) => nodes.filter((node) => node.id === id)), ...nodes];
  return ranked.find(({ connectivity }) => connectivity !== "lost") ?? ranked[0] ?? null;
}
