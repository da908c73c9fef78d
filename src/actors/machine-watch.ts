/**
 * The interface for observers of a node's machines. They are called after every step, and must find
 * out cheaply whether anything changed: a leader takes ten thousand steps a second, and changes its
 * state once a month.
 */
import type { SnapshotFrom } from "xstate";
import type { AcceptanceEvent, acceptanceMachine } from "../machines/links/acceptance.machine";
import type { ConnectionEvent, connectionMachine } from "../machines/links/connection.machine";
import type { raftMachine } from "../machines/raft/raft.machine";
import type { RaftEvent } from "../machines/raft/types";
import type { compactionMachine } from "../machines/snapshots/compaction.machine";
import type { CompactionEvent } from "../machines/snapshots/compaction-setup";
import type { NodeId } from "../model/types";

/** What made a machine step. */
export type Cause<Event> = Event | "a timer" | "the start";

/** The state of the chart, and what the node knows. */
export type RaftState = Pick<SnapshotFrom<typeof raftMachine>, "value" | "context">;
type CompactionSnapshot = SnapshotFrom<typeof compactionMachine>;
type ConnectionSnapshot = SnapshotFrom<typeof connectionMachine>;
type AcceptanceSnapshot = SnapshotFrom<typeof acceptanceMachine>;

export interface MachineWatch {
  /**
   * Returns the reason, in words, if the chart has entered another state; null otherwise. The
   * context shows the progress of each peer, too.
   */
  raft(state: RaftState, cause: Cause<RaftEvent>): string | null;
  compaction(snapshot: CompactionSnapshot, cause: Cause<CompactionEvent>): void;
  /** The link on which this node sends to `peer`. */
  connection(peer: NodeId, snapshot: ConnectionSnapshot, cause: Cause<ConnectionEvent>): void;
  /** The link on which this node receives from `peer`, once its greeting is accepted. */
  acceptance(peer: NodeId, snapshot: AcceptanceSnapshot, cause: Cause<AcceptanceEvent>): void;
}
