/** What the nodes of one simulated cluster share. */
import type { Clock } from "../actors/clock";
import type { NodeLimits } from "../actors/limits";
import type { Transport } from "../actors/links/transport";
import type { LogFacts, LogLevel } from "../actors/logger";
import type { MachineWatch } from "../actors/machine-watch";
import type { NodeActor } from "../actors/node.actor";
import type { CompactionSettings } from "../actors/snapshots/compaction";
import type { HistorySettings } from "../actors/upkeep";
import type { raftMachine } from "../machines/raft/raft.machine";
import type { RaftTiming } from "../machines/raft/types";
import type { ClusterId, Configuration } from "../model/types";
import type { OpenedStore } from "../store/directory/open-store";
import type { IdempotencyLimits } from "../store/kv/idempotency";
import type { KvProjection } from "../store/kv/kv-projection";
import type { StoreLimits } from "../store/limits";
import type { FileSystem, LogStore } from "../store/ports";
import type { SnapshotStore } from "../store/snapshots/snapshot-files";
import type { CommittedChain } from "./log-witness";
import type { SimulatedNetwork } from "./network";
import type { SimulatedNode } from "./node";
import type { Observers } from "./observer";
import type { Seeded } from "./seeded";
import type { VirtualClock } from "./virtual-clock";

/** How every node of a cluster is made. */
export interface NodeRecipe {
  readonly clusterId: ClusterId;
  readonly founders: Configuration;
  readonly timing: RaftTiming;
  readonly limits: NodeLimits;
  /** What is otherwise on some nodes. */
  readonly limitsOf?: (node: SimulatedNode) => Partial<NodeLimits>;
  readonly storeLimits: Partial<StoreLimits>;
  readonly compaction: CompactionSettings;
  /** How long answers are kept for retries: less than in production, or nobody lives to see it. */
  readonly idempotencyLimits: IdempotencyLimits;
  /** How much of the past a leader keeps. */
  readonly history: HistorySettings;
  /** Another state machine, for mutants. */
  readonly makeProjection?: (limits: IdempotencyLimits) => KvProjection;
  /** Other rules, by name, for mutants. */
  readonly machine?: typeof raftMachine;
  /** Another log in front of the real one, for mutants. */
  readonly wrapLog?: (log: LogStore, node: SimulatedNode) => LogStore;
  /** Other snapshots in front of the real ones, for mutants. */
  readonly wrapSnapshots?: (snapshots: SnapshotStore, node: SimulatedNode) => SnapshotStore;
  /** Another way to the network, for mutants. */
  readonly wrapTransport?: (transport: Transport, node: SimulatedNode) => Transport;
  /** Another way to the disk, for mutants. */
  readonly wrapFiles?: (files: FileSystem, node: SimulatedNode) => FileSystem;
  /** Something else for what a start has found on the disk, for mutants. */
  readonly wrapOpened?: (opened: OpenedStore, node: SimulatedNode) => OpenedStore;
  /** Changes a node that is about to start, for mutants. */
  readonly changeActor?: (actor: NodeActor, projection: KvProjection) => void;
  /** Who watches a node's machines, in each of its lives anew. */
  readonly watch?: (
    node: SimulatedNode,
    found: Pick<OpenedStore, "identity" | "recovered"> & { readonly clock: Clock },
  ) => MachineWatch;
  /** What nodes tell people. */
  readonly onLogLine?: (
    node: SimulatedNode,
    level: LogLevel,
    message: string,
    facts: LogFacts,
  ) => void;
}

export interface ClusterParts {
  readonly clock: VirtualClock;
  readonly network: SimulatedNetwork;
  readonly random: Seeded;
  readonly observers: Observers;
  readonly options: NodeRecipe;
  /** Of what any node has applied: see `LogWitness`. */
  readonly appliedChain: CommittedChain;
}
