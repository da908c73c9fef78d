/** Who takes part and where each stands, as one node knows it. */
import type { SnapshotProgress } from "./messages";
import type { Address, ClusterId, LogIndex, NodeId, Revision, Role, Term } from "./types";

/** One node as some node knows it; null is "never heard". Matches `GET /cluster/status`. */
export interface NodeStatus {
  readonly id: NodeId;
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
  readonly lastContactMs: number | null;
}
export interface ClusterStatus {
  /** What commands the cluster uses: see `Levels`. */
  readonly level: number;
  /** Members that hold the next level back, because they cannot apply its commands. */
  readonly levelHeldBackBy: readonly NodeId[];
  readonly clusterId: ClusterId;
  readonly term: Term;
  readonly leaderId: NodeId | null;
  readonly quorum: { readonly voters: number; readonly needed: number; readonly reachable: number };
  readonly nodes: readonly NodeStatus[];
}

/** One member of the configuration, and where it stands. */
export interface MemberStatus {
  readonly id: NodeId;
  readonly peerAddress: Address;
  /** As announced; null where it was never met. */
  readonly apiAddress: Address | null;
  /** Where etcd's clients find it; null where it serves none, or was never met. */
  readonly etcdUrl: string | null;
  /** `joining`: a learner that the cluster has not met yet. */
  readonly state: "joining" | "learner" | "voter";
  /** Of a learner: whether it stays one. */
  readonly stays: boolean;
  readonly healthy: boolean;
  /** The last entry it is known to hold; null where it was never heard. */
  readonly lastLogIndex: LogIndex | null;
}

/** Who takes part, as this node's log has it. */
export interface Members {
  readonly clusterId: ClusterId;
  readonly leaderId: NodeId | null;
  /** The entry that says so; 0 for the founders. */
  readonly index: LogIndex;
  readonly isCommitted: boolean;
  readonly members: readonly MemberStatus[];
  /** Ids that will never be used again. */
  readonly removed: readonly NodeId[];
  /** The configuration that the log began with: a node that joins begins with it too. */
  readonly founders: readonly { readonly id: NodeId; readonly peerAddress: Address }[];
}

/** A change that is in the leader's log. */
export interface ChangeAnswer {
  readonly index: LogIndex;
  /** Too few of the members that will be left are connected now, so the change is not committed. */
  readonly isPending: boolean;
}

/** Cheap facts that every response carries in its headers. */
export interface NodeVitals {
  readonly id: NodeId;
  readonly clusterId: ClusterId;
  readonly leaderId: NodeId | null;
  readonly term: Term;
  readonly revision: Revision;
}

/** How much data a node stores, in bytes of keys and values. */
export interface Holdings {
  readonly liveBytes: number;
  readonly historyBytes: number;
  /** False while its disk is full. */
  readonly hasDiskRoom: boolean;
}
