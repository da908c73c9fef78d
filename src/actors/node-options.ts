/** What a node is made of, as the program and the simulator give it. */

import type { raftMachine } from "../machines/raft/raft.machine";
import type { RaftTiming } from "../machines/raft/types";
import type { FatalError, StartupError } from "../model/errors";
import type { Address, LogIndex, NodeId } from "../model/types";
import type { KvProjection } from "../store/kv/kv-projection";
import type { Identity, LogStore, Recovered } from "../store/ports";
import type { SnapshotStore } from "../store/snapshots/snapshot-files";
import type { Clock } from "./clock";
import type { HistorySettings } from "./history-compactor";
import type { NodeLimits } from "./limits";
import type { Introduction } from "./links/gate";
import type { Transport } from "./links/transport";
import type { Logger } from "./logger";
import type { MachineWatch } from "./machine-watch";
import type { CompactionSettings } from "./snapshots/snapshotter";

/** Everything a node needs. */
export interface NodeOptions extends Introduction {
  readonly identity: Identity;
  readonly recovered: Recovered;
  readonly log: LogStore;
  /** As recovered: the state of the newest snapshot, or empty. */
  readonly projection: KvProjection;
  readonly snapshots: SnapshotStore;
  readonly compaction: CompactionSettings;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly timing: RaftTiming;
  /** How much of the past is kept; `defaultHistory` where absent. */
  readonly history?: HistorySettings;
  readonly limits: NodeLimits;
  /** Where an operator says that members are now; none unless told. See `Membership`. */
  readonly givenAddresses?: ReadonlyMap<NodeId, Address>;
  /** The protocol's chart, unless a test provides other rules by name. */
  readonly machine?: typeof raftMachine;
  /** Observes the machines; none unless given. */
  readonly watch?: MachineWatch;
  /** The node cannot go on; it has stopped talking. */
  onFailure(error: FatalError | StartupError): void;
  /** The cluster goes on without this node; `line` is for people. */
  onRemoved(line: string): void;
}

/** What a node keeps of its options: not the summaries of its log, one for every entry. */
export interface NodeSettings extends Omit<NodeOptions, "recovered" | "watch"> {
  readonly watch: MachineWatch | null;
  readonly history: HistorySettings;
  /** The commit index as recovered. */
  readonly committedAtStart: LogIndex;
  /** What the recovered log holds behind the newest snapshot. Units: bytes. */
  readonly recoveredLogBytes: number;
}
