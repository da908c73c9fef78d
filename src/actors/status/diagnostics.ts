/** Collects a snapshot of a node's status for diagnostics and the dashboard. */

import { quorumHasFreeSpace } from "../../machines/raft/context";
import type { RaftContext, RaftTiming } from "../../machines/raft/types";
import type { Alarm } from "../../model/alarm";
import type { ClusterStatus, QuotaStatus, Rival } from "../../model/cluster-status";
import type { BudgetUsage } from "../../model/shares";
import type { LogIndex, NodeId, Revision, Role } from "../../model/types";
import type { LastBackup } from "../backups/backup-scheduler";
import type { SlowSyncs } from "../health/slow-disk-detector";
import type { Comparison } from "../health/state-comparison";
import { getReachability, type PeerReachability, quorumAmong } from "../members/peer-reachability";
import type { NodeSettings } from "../node-options";
import type { NodeParts } from "../node-parts";
import type { GraceStatus } from "../retention/lease-grace";
import { listBudgets } from "./budgets";

export interface Diagnostics {
  readonly id: NodeId;
  readonly nowMs: number;
  readonly wallMs: number;
  readonly uptimeMs: number;
  readonly role: Role;
  readonly leaderId: NodeId | null;
  readonly context: RaftContext;
  readonly timing: RaftTiming;
  readonly quorum: ClusterStatus["quorum"];
  readonly peers: readonly PeerReachability[];
  readonly appliedIndex: LogIndex;
  /** Why the node is not ready, or null if it is. */
  readonly notReadyReason: string | null;
  readonly isLeaving: boolean;
  readonly isStopping: boolean;
  /** The number of pending writes and its limit. */
  readonly writes: { readonly inFlight: number; readonly max: number };
  /** How long writes through this node have been unable to complete, or 0. */
  readonly stalledMs: number;
  readonly readsInFlight: number;
  readonly watchCount: number;
  /** A function, because it counts the holders of all budgets. */
  shortBudgets(): readonly BudgetUsage[];
  /** Counts the watches that have been catching up for `WATCH_BEHIND_MS`. */
  watchesBehind(): number;
  readonly disk: {
    readonly hasFreeSpace: boolean;
    readonly isFull: boolean;
    /** Whether a majority of voters last reported free disk space. */
    readonly quorumHasFreeSpace: boolean;
    readonly lastIndex: LogIndex;
    readonly durableIndex: LogIndex;
    readonly bytesWritten: number;
    readonly syncs: number;
    /** Sync latency if the disk is slow, and null otherwise. */
    readonly slowSyncMs: number | null;
    readonly slowSyncs: SlowSyncs | null;
    /** How long a slow sync of the log or of a vote has been running, or 0. */
    readonly pendingSyncMs: number;
  };
  readonly quota: QuotaStatus | null;
  /** The alarms that operators have raised. */
  readonly alarms: readonly Alarm[];
  /** The latest state hash comparison, or null before the first. */
  readonly comparison: Comparison | null;
  readonly rivals: readonly Rival[];
  /** How to continue, if so many voters have lost their data that no leader can be elected. */
  readonly recoveryAdvice: string | null;
  /** Whether authentication is enabled. */
  readonly needsAccounts: boolean;
  readonly store: { readonly keys: number; readonly leases: number; readonly revision: Revision };
  /** Null unless overdue leases are being spared after an outage. */
  readonly leaseGrace: GraceStatus | null;
  /** Why scheduled backups are missing or at risk. */
  readonly backupProblems: readonly string[];
  /** Null if this node has no backup schedule. */
  readonly lastBackup: LastBackup | "none" | "not_leader" | null;
  /** Flags that are risky, or differ from those of other members. */
  readonly flagProblems: readonly string[];
  /** Includes this node, and every peer that has connected since it started. */
  readonly leaderPriorities: ReadonlyMap<NodeId, number>;
}

/** Status that comes from the node's handle rather than its modules. */
interface HandleStatus {
  readonly notReadyReason: string | null;
  readonly isLeaving: boolean;
  readonly isStopping: boolean;
}

export function collectDiagnostics(
  { clock, identity, limits, log, projection, timing }: NodeSettings,
  parts: NodeParts,
  handleStatus: HandleStatus,
): Diagnostics {
  const { applier, diskMonitor, proposals, raft, reads } = parts;
  const { context, role, roleStatus } = raft;
  const peers = getReachability(raft, parts.view);
  return {
    ...handleStatus,
    id: identity.nodeId,
    nowMs: clock.nowMs(),
    wallMs: clock.wallMs(),
    uptimeMs: parts.view.uptimeMs,
    role,
    leaderId: roleStatus.leaderId,
    context,
    timing,
    quorum: quorumAmong(peers, context),
    peers,
    appliedIndex: applier.appliedIndex,
    writes: { inFlight: proposals.inFlight, max: limits.proposalsMax },
    stalledMs: parts.progress.stalledMs,
    readsInFlight: reads.inFlight,
    watchCount: parts.watches.count,
    shortBudgets: () => listBudgets(parts).filter(({ isShort }) => isShort),
    watchesBehind: () => parts.watches.behindCount,
    disk: {
      hasFreeSpace: log.hasFreeSpace,
      isFull: log.isFull,
      quorumHasFreeSpace: quorumHasFreeSpace(context),
      lastIndex: log.lastIndex,
      durableIndex: log.durableIndex,
      bytesWritten: log.bytesWritten,
      syncs: log.syncs,
      slowSyncMs: diskMonitor.syncs.slowMs,
      slowSyncs: diskMonitor.syncs.slowSyncs,
      pendingSyncMs: diskMonitor.syncs.pendingMs,
    },
    quota: parts.quota.status(),
    alarms: projection.alarms,
    comparison: parts.comparison.latest,
    rivals: parts.rivalCheck.rivals,
    recoveryAdvice: parts.rivalCheck.recoveryAdvice(),
    needsAccounts: projection.access.isEnabled,
    store: { keys: projection.size, leases: projection.leases.size, revision: projection.revision },
    leaseGrace: parts.grace.status,
    backupProblems: parts.backupMonitor.problems(),
    lastBackup: parts.backupMonitor.lastBackup(),
    leaderPriorities: parts.view.leaderPriorities,
    flagProblems: parts.flagCheck.problems(),
  };
}
