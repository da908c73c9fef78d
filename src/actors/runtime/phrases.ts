/**
 * Status messages and formatting helpers shared by logs, `GET /v1/why`, errors and the dashboard.
 */
import { duration, formatBytes } from "../../base/wording";
import type { QuotaStatus } from "../../model/cluster-status";
import type { NodeId, Term } from "../../model/types";

export { duration, formatBytes, formatCount, formatList, formatNodes } from "../../base/wording";

/** Example: "node 2 is the leader of term 3". `own` is this node's id. */
export const leaderMessage = (leader: NodeId | null, own: NodeId, term: Term): string =>
  `${leader === own ? "this node" : `node ${leader}`} is the leader of term ${term}`;

/** `reason` comes from `explainNoLeader`. */
export const noLeaderMessage = (reason: string): string => `no leader: ${reason}`;

export const transferMessage = (to: NodeId | null | undefined): string =>
  `this node is transferring leadership to node ${to}`;

export const DISK_FULL = "the disk of this node is completely full";
/** In this state, writes that add data are rejected and deletes still work. */
export const QUORUM_LOW_ON_SPACE = "a majority of nodes is short of disk space";
export const DISK_ON_RESERVE = "the disk of this node is full: the reserved space is in use";

export const DISK_HUNG = "the disk of this node hangs: it has not stored committed entries";

export const slowDiskMessage = (syncMs: number): string =>
  `the disk of this node is slow: syncs take ${duration(syncMs)}`;

export const QUOTA_FULL = "the memory quota is exhausted";
export const QUOTA_REJECTS =
  "the memory quota is nearly full, and has rejected writes that did not fit";

/** Describes the use of the memory quota, and the next step if it is running out. */
export function quotaMessage({ dataBytes, nodeId, quotaBytes, state }: QuotaStatus): string {
  const percent = Math.floor((100 * dataBytes) / quotaBytes);
  const sizes = `${formatBytes(dataBytes)} of ${formatBytes(quotaBytes)}`;
  const source = `all nodes apply the smallest quota, that of node ${nodeId}`;
  const usage = `the data uses ${percent} % of the memory quota (${sizes}; ${source})`;
  return state === "ok" ? usage : `${usage}: delete keys or give the nodes more memory`;
}

export const stallMessage = (stalledMs: number): string =>
  `writes have made no progress for ${duration(stalledMs)}`;
