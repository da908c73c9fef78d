/** Cluster membership and the status of each member, as seen by one node. */
import type { SnapshotProgress } from "./messages";
import type { Address, ClusterId, LogIndex, NodeId, Revision, Role, Term } from "./types";

/** One node in `GET /cluster/status`. A field is null if that node has never reported it. */
export interface NodeStatus {
  readonly id: NodeId;
  readonly name?: string;
  readonly apiAddress: Address | null;
  readonly peerAddress: Address;
  readonly role: Role | null;
  readonly healthy: boolean;
  readonly voter: boolean;
  readonly term: Term | null;
  readonly commitIndex: LogIndex | null;
  readonly appliedIndex: LogIndex | null;
  readonly lastLogIndex: LogIndex | null;
  readonly snapshotIndex: LogIndex | null;
  readonly installing: SnapshotProgress | null;
  /** Present only while the node is reachable and reports that its disk hangs. */
  readonly diskHung?: true;
  /** Present only while it replays its log. */
  readonly replaying?: true;
  /** Present only while it refuses watches, or has watches that stay behind. */
  readonly watchProblems?: readonly string[];
  readonly lastContactMs: number | null;
  readonly version: string | null;
  /** Absent if the node has never connected. */
  readonly leaderPriority?: number;
}

/** A peer that serves another history than this node. */
export interface Rival {
  readonly name: string;
  readonly peerAddress: Address;
  readonly clusterId: ClusterId;
  /** Whether its cluster was founded separately, or split from this one by a recovery. */
  readonly cause: "founded" | "recovered";
}

export interface ClusterStatus {
  /** Absent if there are none. */
  readonly rivals?: readonly Rival[];
  /** Why scheduled backups are missing or at risk. Absent if they are not. */
  readonly backupProblems?: readonly string[];
  /** The command level, which is the cluster's feature version; see `levels.ts`. */
  readonly level: number;
  /** Members that block the next level because they do not support it. */
  readonly levelHeldBackBy: readonly NodeId[];
  /** The members that hold the level until an operator finishes the upgrade. */
  readonly levelHeldManuallyBy: readonly NodeId[];
  readonly clusterId: ClusterId;
  readonly term: Term;
  readonly leaderId: NodeId | null;
  readonly quorum: { readonly voters: number; readonly needed: number; readonly reachable: number };
  readonly nodes: readonly NodeStatus[];
}

export interface MemberStatus {
  readonly id: NodeId;
  /** Absent if the member runs without `--name`. */
  readonly name?: string;
  readonly peerAddress: Address;
  /** The address that the member announced, or null if it has never connected. */
  readonly apiAddress: Address | null;
  /** The URL of its etcd API, or null if it has none or has never connected. */
  readonly etcdUrl: string | null;
  /** `joining` is a learner that has not connected yet. */
  readonly state: "joining" | "learner" | "voter";
  /** Whether it is a permanent learner, which is not promoted automatically. */
  readonly stays: boolean;
  readonly healthy: boolean;
  /** Its last reported log index, or null if it has never reported one. */
  readonly lastLogIndex: LogIndex | null;
  /** The version of its build, or null if it has never reported one. */
  readonly version: string | null;
}

/** The cluster membership according to this node's log. */
export interface Members {
  readonly clusterId: ClusterId;
  readonly leaderId: NodeId | null;
  /** The index of the configuration entry, or 0 for the initial configuration. */
  readonly index: LogIndex;
  readonly isCommitted: boolean;
  readonly members: readonly MemberStatus[];
  /** IDs of removed members. They are never reused. */
  readonly removed: readonly NodeId[];
  /** The initial configuration. A joining node also starts from it. */
  readonly founders: readonly { readonly id: NodeId; readonly peerAddress: Address }[];
}

/** The result of a membership change that the leader has appended to its log. */
export interface MembershipResult {
  readonly index: LogIndex;
  /** True if the change is uncommitted because too few of the remaining members are connected. */
  readonly isPending: boolean;
}

/** Basic node status that is included in the headers of every response. */
export interface NodeSummary {
  readonly id: NodeId;
  readonly clusterId: ClusterId;
  readonly leaderId: NodeId | null;
  readonly term: Term;
  readonly revision: Revision;
}

/** How much data a node stores, in bytes of keys and values. */
export interface StorageUsage {
  readonly liveBytes: number;
  readonly historyBytes: number;
  /** False while its disk is full. */
  readonly hasFreeDiskSpace: boolean;
  /** null if no voter has a memory quota. */
  readonly quota: QuotaStatus | null;
}

export const QUOTA_STATES = ["ok", "warning", "full"] as const;

/** How much of the memory quota is in use. */
export interface QuotaStatus {
  /** `warning` from 80 % on, and `full` once writes can be rejected. */
  readonly state: (typeof QUOTA_STATES)[number];
  /** The smallest quota of a voter, and that voter. */
  readonly quotaBytes: number;
  readonly nodeId: NodeId;
  /** Keys, values, leases and cached results, with their overhead. */
  readonly dataBytes: number;
  readonly historyBytes: number;
}
