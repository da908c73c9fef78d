/**
 * What a simulated cluster passes to each of its nodes. `Node` is always `SimulatedNode`; it is a
 * type parameter to avoid an import cycle.
 */
import type { BackupSchedule } from "../../actors/backups/backup-schedule";
import type { NodeLimits } from "../../actors/limits";
import type { LinkLimits } from "../../actors/links/link-environment";
import type { Transport } from "../../actors/links/transport";
import type { RaftNode } from "../../actors/raft-node";
import type { HistorySettings } from "../../actors/retention/history-compactor";
import type { Clock } from "../../actors/runtime/clock";
import type { LogFacts, LogLevel } from "../../actors/runtime/logger";
import type { MachineWatch } from "../../actors/runtime/machine-watch";
import type { SnapshotSettings } from "../../actors/snapshots/snapshotter.actor";
import type { raftMachine } from "../../machines/raft/raft.machine";
import type { RaftTiming } from "../../machines/raft/types";
import type { RequestLimits } from "../../model/request-limits";
import type { ClusterId, Configuration } from "../../model/types";
import type { OpenedStore } from "../../store/directory/open-store";
import type { IdempotencyLimits } from "../../store/kv/idempotency";
import type { KvProjection } from "../../store/kv/kv-projection";
import type { StoreLimits } from "../../store/limits";
import type { FileSystem, LogStore } from "../../store/ports";
import type { SnapshotStore } from "../../store/snapshots/snapshot-store";
import type { SimulatedNetwork } from "../network/network";
import type { Seeded } from "../runtime/seeded";
import type { VirtualClock } from "../runtime/virtual-clock";
import type { CommittedChain } from "./log-tracker";
import type { Observers } from "./observer";

/** Settings for every node of a cluster. */
export interface Recipe<Node> {
  /** The cluster's ID and first members. Nodes with `--name` agree on their own instead. */
  readonly clusterId: ClusterId;
  readonly founders: Configuration;
  /** The value of `BALSA_TOKEN`, with which a named node joins while accounts are on. */
  readonly enrollmentToken?: string;
  readonly timing: RaftTiming;
  readonly limits: NodeLimits;
  /** Per-node overrides of `limits`. */
  readonly limitsOf?: (node: Node) => Partial<NodeLimits>;
  readonly storeLimits: Partial<StoreLimits>;
  /** Limits on the requests that reach the service. */
  readonly requestLimits?: RequestLimits;
  /** Overrides limits of the links. It applies only on a `StreamNetwork`. */
  readonly linkLimits?: Partial<LinkLimits>;
  readonly compaction: SnapshotSettings;
  /** Retention of results for retries. Lower it so that short runs reach the limits. */
  readonly idempotencyLimits: IdempotencyLimits;
  /** How much key history the leader retains. */
  readonly history: HistorySettings;
  /** Gives a node a backup schedule at each boot. `clock` stops when its process does. */
  readonly backupsOf?: (node: Node, clock: Clock) => BackupSchedule | null;
  /** Creates an observer of a node's state machines at each boot. */
  readonly watch?: (
    node: Node,
    found: Pick<OpenedStore, "identity" | "recovered"> & { readonly clock: Clock },
  ) => MachineWatch;
  /** Receives the nodes' log lines. */
  readonly onLogLine?: (node: Node, level: LogLevel, message: string, facts: LogFacts) => void;

  // Hooks for mutants, which are deliberate bugs that the simulator's checker must detect

  /** Replaces the projection. */
  readonly makeProjection?: (limits: IdempotencyLimits) => KvProjection;
  /** Replaces the Raft machine. */
  readonly machine?: typeof raftMachine;
  /** Wraps the log. */
  readonly wrapLog?: (log: LogStore, node: Node) => LogStore;
  /** Wraps the snapshot store. */
  readonly wrapSnapshots?: (snapshots: SnapshotStore, node: Node) => SnapshotStore;
  /** Wraps the transport. */
  readonly wrapTransport?: (transport: Transport, node: Node) => Transport;
  /** Wraps the file system. */
  readonly wrapFiles?: (files: FileSystem, node: Node) => FileSystem;
  /** Modifies the recovered store. */
  readonly wrapOpened?: (opened: OpenedStore, node: Node) => OpenedStore;
  /** Changes a node that is about to start. */
  readonly changeActor?: (actor: RaftNode, projection: KvProjection) => void;
}

/** What the nodes of one simulated cluster share. */
export interface SharedParts<Node> {
  readonly clock: VirtualClock;
  readonly network: SimulatedNetwork;
  readonly random: Seeded;
  readonly observers: Observers<Node>;
  readonly options: Recipe<Node>;
  /** Whether the nodes start with `--name` and `--peers` instead of fixed IDs. */
  readonly isNamed: boolean;
  allNodes(): readonly Node[];
  /** Chain hashes of the entries that any node has applied. */
  readonly appliedChain: CommittedChain;
}
