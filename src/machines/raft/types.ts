/** What the Raft machine knows, what it hears, and what it asks its host to do. */
import type { OutgoingRaftMessage, RaftMessage } from "../../model/messages";
import type {
  Address,
  ConfigurationEntry,
  DiskId,
  EntryDraft,
  HardState,
  Incarnation,
  LogEntry,
  LogIndex,
  MembershipChange,
  NodeId,
  SnapshotInfo,
  Term,
} from "../../model/types";
import type { RandomState } from "../random";
import type { LogShape } from "./log-shape";
import type { Progress, WindowLimits } from "./progress";

/** Durations that shape elections. Units: ms. Invariant: heartbeat <= a third of the timeout. */
export interface RaftTiming {
  /** Lower bound of an election timeout; each wait is drawn from [t, 2t). */
  readonly electionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
}

export interface RaftContext {
  readonly id: NodeId;
  readonly diskId: DiskId;
  /** Where this node says it is reached; null where the configuration's address holds. */
  readonly peerAddress: Address | null;
  readonly timing: RaftTiming;
  readonly window: WindowLimits;
  readonly random: RandomState;
  /** The wait drawn for the election timer that runs now. Units: ms. */
  readonly electionDelayMs: number;

  readonly currentTerm: Term;
  readonly votedFor: NodeId | null;
  /** Ascending by index, never empty. The last is in force (Raft §6: as soon as appended). */
  readonly configurations: readonly ConfigurationEntry[];
  readonly log: LogShape;
  /** Counts truncations, so that a completion of an overwritten append is recognised. */
  readonly generation: number;
  /** Invariant: `durableIndex <= log.lastIndex`. */
  readonly durableIndex: LogIndex;
  readonly forgotten: Forgotten | null;
  /** Invariant: `commitIndex <= log.lastIndex`. Never regresses. */
  readonly commitIndex: LogIndex;

  readonly leaderId: NodeId | null;
  /** Last index known to match the leader of `currentTerm`; 0 at the start of a term. */
  readonly verifiedIndex: LogIndex;
  /** Highest round heard from that leader. */
  readonly leaderRound: number;
  readonly peers: ReadonlyMap<NodeId, MetPeer>;
  /** The nodes that use the reserve of their disk, this one included, as each last said. */
  readonly fullDisks: ReadonlySet<NodeId>;
  readonly election: Election | null;
  readonly leadership: Leadership | null;
  /** Kept while this node campaigns for its next term as leader. */
  readonly lastHandOver: HandOver | null;
  /** The newest snapshot published here. Invariant: its `lastIndex >= log.baseIndex`. */
  readonly snapshot: SnapshotInfo | null;
  /** Invariant: its snapshot's `lastIndex > commitIndex`; null while leading. */
  readonly receiving: Receiving | null;
}

export type RaftInput = Pick<
  RaftContext,
  | ("id" | "diskId" | "peerAddress" | "timing" | "window" | "log" | "configurations")
  | ("commitIndex" | "forgotten" | "snapshot")
> & { readonly seed: string; readonly hardState: HardState };

/** Where the log once reached, as far as this node may have acknowledged it. */
export interface Forgotten {
  readonly upTo: LogIndex;
  /** The term the node was in when it forgot. */
  readonly inTerm: Term;
}

/** A peer as its last greeting introduced it; dropped when the link is lost. */
export interface MetPeer {
  readonly incarnation: Incarnation;
  readonly diskId: DiskId;
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /** Where it says it is reached; null where it says nothing. */
  readonly peerAddress: Address | null;
}

/** A (pre-)campaign under way. */
export interface Election {
  /** Who granted in this round; this node too, once its own vote is durable. */
  readonly granted: ReadonlySet<NodeId>;
  /** The leader asked for it (TimeoutNow), so leases do not prevent it. */
  readonly transfer: boolean;
}

/** What only a leader knows (Raft figure 2, "volatile state on leaders"). */
export interface Leadership {
  /** Index of the term's first entry: until it commits nothing is known to be committed. */
  readonly firstIndex: LogIndex;
  /** What each peer is sent next. */
  readonly progress: ReadonlyMap<NodeId, Progress>;
  /** Durable and matching, per peer. Only grows, and only by trusted replies that count. */
  readonly matchIndex: ReadonlyMap<NodeId, LogIndex>;
  /** Last round sent. With the term it is the token of a read (Thesis §6.4). */
  readonly round: number;
  /** Highest round each peer has answered. */
  readonly answeredRound: ReadonlyMap<NodeId, number>;
  /** Highest round a quorum has answered. Invariant: `quorumRound <= round`. */
  readonly quorumRound: number;
  readonly waitingReads: readonly WaitingRead[];
  /** Peers heard from since the last check of the quorum, and between the two checks before. */
  readonly heard: ReadonlySet<NodeId>;
  readonly heardBefore: ReadonlySet<NodeId>;
  readonly transferTo: NodeId | null;
  /** Whether a TimeoutNow was sent in this term. It may arrive at any later time. */
  readonly hasSentTimeoutNow: boolean;
  /** As the last check of the quorum found it; null before the first. */
  readonly ownDisk: OwnDisk | null;
  /** How the learners keep up, from their first check on. */
  readonly catchUp: ReadonlyMap<NodeId, CatchUp>;
}

/** A read that waits for proof that this node still leads. */
export interface WaitingRead {
  readonly read: number;
  /** The round that confirms it and its index; null before the first commit of the term. */
  readonly token: { readonly round: number; readonly readIndex: LogIndex } | null;
}

/** A leader's last try to leave a full disk, and the checks of the quorum since. */
export interface HandOver {
  readonly to: NodeId;
  readonly checks: number;
}

/** A learner's round of replication (Thesis §4.2.1). */
export interface CatchUp {
  /** The end of the leader's log when the round began. */
  readonly target: LogIndex;
  /** How many checks of the quorum have found the round unfinished. */
  readonly checks: number;
  /** Whether the round before ended within one check, an election timeout. */
  readonly keepsUp: boolean;
}

/** Whether a leader's own disk makes progress. */
export interface OwnDisk {
  readonly durableIndex: LogIndex;
  /** Checks in a row that found entries waiting for the disk, and none written since. */
  readonly stuckChecks: number;
}

/** A snapshot that is being received, chunk by chunk. */
export interface Receiving {
  readonly snapshot: SnapshotInfo;
  /** Invariant: `receivedBytes <= snapshot.byteLength`; equal while it is checked and loaded. */
  readonly receivedBytes: number;
  /** Of the leader that sent the last chunk. */
  readonly inTerm: Term;
}

/** Why an operator's change is refused; `detail` is for people. */
export interface ChangeRefusal {
  readonly code:
    | ("not_leader" | "not_ready" | "change_under_way" | "unknown_member" | "id_in_use")
    | ("id_removed" | "address_in_use" | "too_many" | "quorum_lost" | "last_voter")
    | ("never_bound" | "already_voter" | "lags");
  readonly detail: string;
}

/** A message, and who sent it by the greeting of its link. */
export interface Received {
  readonly from: NodeId;
  readonly incarnation: Incarnation;
  readonly diskId: DiskId;
  readonly message: RaftMessage;
}

/** A message that has passed the rules of terms. */
export type Delivered = {
  readonly [T in RaftMessage["type"]]: {
    readonly type: T;
    readonly sender: Received;
    readonly message: Extract<RaftMessage, { readonly type: T }>;
  };
}[RaftMessage["type"]];

export type RaftEvent =
  | ({ readonly type: "received" } & Received)
  | Delivered
  /** A message has shown a higher term. */
  | { readonly type: "term.superseded" }
  | ({ readonly type: "peer.met"; readonly peer: NodeId } & MetPeer)
  | { readonly type: "peer.lost"; readonly peer: NodeId }
  /** A disk, perhaps this node's own, is down to its reserve; or has room again. */
  | { readonly type: "disk.filled"; readonly node: NodeId }
  | { readonly type: "disk.freed"; readonly node: NodeId }
  | { readonly type: "hardState.durable"; readonly hardState: HardState }
  /** From `onLogDurable` in `actors/node.actor.ts`, after a sync of the log. */
  | { readonly type: "log.durable"; readonly lastIndex: LogIndex; readonly generation: number }
  /** A batch of encoded commands. A serving leader runs `appendProposals` in `leader.ts`. */
  | { readonly type: "client.proposed"; readonly commands: readonly Uint8Array[] }
  /** All reads that wait in this turn share one `read`. */
  | { readonly type: "client.readRequested"; readonly read: number }
  | { readonly type: "transfer.requested"; readonly to: NodeId | null }
  /** `reachable`: the members that the host hears from, itself included. */
  | {
      readonly type: "member.changeRequested";
      readonly request: number;
      readonly change: MembershipChange;
      readonly reachable: readonly NodeId[];
    }
  /** The term's first entry or the latest configuration is committed: reads and changes waited. */
  | { readonly type: "barrier.committed" }
  | { readonly type: "heartbeat.due" }
  /** No message has carried the current commit index to this peer yet. */
  | { readonly type: "commitNotification.due"; readonly peer: NodeId }
  | { readonly type: "quorumCheck.due" }
  /** This node's own snapshot is durable; the log up to and with `baseIndex` may go. */
  | {
      readonly type: "snapshot.published";
      readonly snapshot: SnapshotInfo;
      readonly baseIndex: LogIndex;
    }
  /** The received snapshot is whole, durable under a temporary name, and checked. */
  | {
      readonly type: "snapshot.loaded";
      readonly snapshot: SnapshotInfo;
      readonly configuration: ConfigurationEntry;
    }
  /** The received snapshot cannot be used: damaged, or the disk had no room. */
  | { readonly type: "snapshot.failed"; readonly snapshot: SnapshotInfo };

export type RaftEffect =
  | { readonly type: "persistHardState"; readonly hardState: HardState }
  | { readonly type: "send"; readonly to: NodeId; readonly message: OutgoingRaftMessage }
  /** A leader's own entries: the host encodes and appends them. */
  | {
      readonly type: "appendDrafts";
      readonly term: Term;
      readonly firstIndex: LogIndex;
      readonly drafts: readonly EntryDraft[];
      readonly generation: number;
    }
  /** A follower's: already encoded; the first may replace a tail. */
  | {
      readonly type: "appendEntries";
      readonly entries: readonly LogEntry[];
      readonly generation: number;
    }
  /** Nothing that this node may have acknowledged is missing any more. */
  | { readonly type: "clearForgotten" }
  /** Store a chunk; with the last one sync, check and load the whole. */
  | {
      readonly type: "receiveChunk";
      readonly snapshot: SnapshotInfo;
      readonly offset: number;
      readonly bytes: Uint8Array;
    }
  /** What was received of this snapshot is no longer needed. */
  | { readonly type: "abandonSnapshot"; readonly snapshot: SnapshotInfo }
  /**
   * Publish the loaded snapshot durably and take over its state. `replacesLog` where the log does
   * not hold the snapshot's last entry, and begins anew behind it.
   */
  | {
      readonly type: "installSnapshot";
      readonly snapshot: SnapshotInfo;
      readonly replacesLog: boolean;
    }
  /** No peer needs the entries up to and with `baseIndex`. */
  | { readonly type: "cutLog"; readonly baseIndex: LogIndex }
  | { readonly type: "applyCommitted"; readonly commitIndex: LogIndex }
  /** The requested change is the entry at `index`. */
  | { readonly type: "changeAppended"; readonly request: number; readonly index: LogIndex }
  | { readonly type: "declineChange"; readonly request: number; readonly refusal: ChangeRefusal }
  /** None of these was appended: the host may offer them to another leader. */
  | { readonly type: "declineProposals"; readonly commands: readonly Uint8Array[] }
  | { readonly type: "confirmRead"; readonly read: number; readonly readIndex: LogIndex }
  /** The read must find another leader. */
  | { readonly type: "declineRead"; readonly read: number }
  | { readonly type: "openRound"; readonly round: number }
  /** A quorum has answered `round`: everything up to it is confirmed. */
  | { readonly type: "confirmRound"; readonly round: number }
  | { readonly type: "becomeLeader"; readonly term: Term; readonly firstIndex: LogIndex }
  | { readonly type: "stepDown" };

/** An event of one type. */
export type On<Type extends RaftEvent["type"]> = Extract<RaftEvent, { readonly type: Type }>;

/** What follows from an event. */
export interface RaftUpdate {
  /** The fields that change, or the whole context. */
  readonly context?: Partial<RaftContext>;
  readonly effects?: readonly RaftEffect[];
  /** For the chart itself, within the same step. */
  readonly events?: readonly RaftEvent[];
}
