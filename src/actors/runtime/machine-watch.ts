/**
 * The interface for observers of a node's machines. They are called after every step and must
 * detect changes cheaply: a leader can take ten thousand steps per second but rarely changes state.
 */
import type { SnapshotFrom } from "xstate";
import type {
  EnrollmentEvent,
  enrollmentMachine,
} from "../../machines/enrollment/enrollment.machine";
import type { AcceptanceEvent, acceptanceMachine } from "../../machines/links/acceptance.machine";
import type { ConnectionEvent, connectionMachine } from "../../machines/links/connection.machine";
import type { raftMachine } from "../../machines/raft/raft.machine";
import type { RaftEvent } from "../../machines/raft/types";
import type { snapshotterMachine } from "../../machines/snapshots/snapshotter.machine";
import type { SnapshotterEvent } from "../../machines/snapshots/snapshotter-setup";
import type { StopCode } from "../../model/causes";
import type { NodeId } from "../../model/types";

/** The trigger of a step. */
export type Cause<Event> = Event | "timer" | "start";

/** The Raft machine's state value and context. */
export type RaftState = Pick<SnapshotFrom<typeof raftMachine>, "value" | "context">;
type SnapshotterState = SnapshotFrom<typeof snapshotterMachine>;
type ConnectionSnapshot = SnapshotFrom<typeof connectionMachine>;
type AcceptanceSnapshot = SnapshotFrom<typeof acceptanceMachine>;

/** The parts of a request's time, as the log and the API name them. They add up to `total_ms`. */
export type Phases = { readonly total_ms: number } & Readonly<Record<string, number>>;

/** Receives the durations that the node measures. */
export interface TimingWatch {
  onSynced(seconds: number): void;
  /** `result` is `ok` or an error code. */
  onSlowRequest(kind: "read" | "write", result: string, phases: Phases): void;
}

export interface MachineWatch {
  readonly timings?: TimingWatch | undefined;
  /**
   * Returns a human-readable reason if the machine entered another state, and null otherwise. The
   * context also contains each peer's replication progress.
   */
  raft(state: RaftState, cause: Cause<RaftEvent>): string | null;
  compaction(snapshot: SnapshotterState, cause: Cause<SnapshotterEvent>): void;
  /** The link on which this node sends to `peer`. */
  connection(peer: NodeId, snapshot: ConnectionSnapshot, cause: Cause<ConnectionEvent>): void;
  /** The link on which this node receives from `peer`, once the handshake has succeeded. */
  acceptance(peer: NodeId, snapshot: AcceptanceSnapshot, cause: Cause<AcceptanceEvent>): void;
  /** The node begins to stop. */
  stopping?(code: StopCode): void;
  /** Only a named node has this machine. Its first steps are reported once the node has started. */
  enrollment?(
    snapshot: SnapshotFrom<typeof enrollmentMachine>,
    cause: Cause<EnrollmentEvent>,
  ): void;
}
