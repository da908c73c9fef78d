/** A node as the page shows it: from its own stream if that is fresh, else from the status. */
import type { LiveAnswer, NodeStatus } from "../../client/index";

/**
 * `live`: its own stream is fresh; `told`: the page has no stream from it, but the gateway reaches
 * it; `lost`: its stream has ended or fallen silent, or nobody reaches it.
 */
type Presence = "live" | "told" | "lost";

export interface LogMarks {
  readonly snapshotIndex: number;
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly lastIndex: number;
}

export interface NodeView {
  readonly id: number;
  readonly address: string | null;
  readonly presence: Presence;
  readonly role: Role;
  /** Dotted path of its Raft chart; null where only its role is known. */
  readonly state: string | null;
  readonly term: number | null;
  readonly voter: boolean;
  /** Whether the gateway reaches it. */
  readonly isHealthy: boolean;
  /** As last reported. */
  readonly log: LogMarks | null;
}

/** What a node reports of itself. */
interface OwnReport {
  readonly live: LiveAnswer | null;
  /** Its last frame is recent. */
  readonly isFresh: boolean;
  /** A frame has arrived since the page was opened. */
  readonly wasHeard: boolean;
}

/** Combines the status with the node's own report. */
export function nodeView(told: NodeStatus, own: OwnReport): NodeView {
  const presence = presenceOf(told, own);
  const live = own.live;
  const isOwn = live !== null && presence !== "told";
  return {
    id: told.id,
    address: told.address,
    presence,
    role: isOwn ? roleOf(live.state) : roleTold(told),
    state: isOwn ? live.state : null,
    term: isOwn ? live.term : told.term,
    voter: told.voter,
    isHealthy: told.healthy,
    log: isOwn ? marksOf(live) : marksTold(told),
  };
}

function presenceOf(told: NodeStatus, { isFresh, wasHeard }: OwnReport): Presence {
  if (isFresh) return "live";
  return told.healthy && !wasHeard ? "told" : "lost";
}

const roleTold = ({ role }: NodeStatus): Role =>
  role === null ? "unknown" : roleOf(role.toLowerCase());

const marksOf = ({ log }: LiveAnswer): LogMarks => ({
  snapshotIndex: log.snapshot_index ?? 0,
  appliedIndex: log.applied_index,
  commitIndex: log.commit_index,
  lastIndex: log.last_index,
});

function marksTold(told: NodeStatus): LogMarks | null {
  const { applied_index: applied, commit_index: commit, last_log_index: last } = told;
  if (applied === null || commit === null || last === null) return null;
  return {
    snapshotIndex: told.snapshot_index ?? 0,
    appliedIndex: applied,
    commitIndex: commit,
    lastIndex: last,
  };
}

/** The leader: of the reachable nodes in that role, the one with the highest term. */
export function leaderOf(nodes: readonly NodeView[]): NodeView | null {
  const leaders = nodes.filter(({ role, presence }) => role === "leader" && presence !== "lost");
  return leaders.toSorted((one, other) => (other.term ?? 0) - (one.term ?? 0))[0] ?? null;
}

/** The roles of the Raft paper, and two more. */
export type Role = "leader" | "candidate" | "follower" | "joining" | "unknown";

/** The role of a dotted path: `leader.serving` is a leader, a pre-candidate asks for votes, too. */
export function roleOf(path: string | null): Role {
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
