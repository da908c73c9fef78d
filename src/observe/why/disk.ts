/** Explains whether this node's disk has space and keeps up. */

import {
  DISK_FULL,
  DISK_HUNG,
  DISK_ON_RESERVE,
  duration,
  slowDiskMessage,
} from "../../actors/runtime/status-messages";
import { findReplacement } from "../../machines/raft/policy/automatic-transfer";
import type { DiskState } from "../../model/conditions";
import type { HealthCheck, ProgressInputs } from "./evidence";
import { INDEX_STALL_MS_MIN } from "./writes";

export function explainDisk(evidence: ProgressInputs): HealthCheck {
  const { disk } = evidence.diagnostics;
  const { says, state } = diagnoseDisk(evidence);
  const numbers = { last_log_index: disk.lastIndex, durable_index: disk.durableIndex };
  return { about: "disk", ok: state === "ok", says, numbers };
}

/** How long a write has been waiting for the disk. */
export const diskStallMs = ({ diagnostics, stalledForMs }: ProgressInputs): number =>
  Math.max(stalledForMs("durable"), diagnostics.disk.pendingSyncMs);

/** Returns the most severe condition of the disk. */
export function diagnoseDisk(evidence: ProgressInputs): { state: DiskState; says: string } {
  const { context, disk } = evidence.diagnostics;
  const leadershipNote = explainRetainedLeadership(evidence);
  if (disk.isFull) return { state: "full", says: DISK_FULL + leadershipNote };
  if (!disk.hasFreeSpace) return { state: "reserve", says: DISK_ON_RESERVE + leadershipNote };
  if (context.isDiskHung) return { state: "stalled", says: DISK_HUNG + leadershipNote };
  const stalledMs = diskStallMs(evidence);
  if (stalledMs >= INDEX_STALL_MS_MIN) {
    const says = `the disk of this node has not completed a write for ${duration(stalledMs)}`;
    return { state: "stalled", says };
  }
  if (disk.slowSyncMs !== null) return { state: "slow", says: slowDiskMessage(disk.slowSyncMs) };
  return { state: "ok", says: "the disk has free space and is responsive" };
}

/** Explains why a leader with a full or hung disk has not transferred leadership. */
function explainRetainedLeadership({ diagnostics, state }: ProgressInputs): string {
  if (state !== "leader.serving") return "";
  if (findReplacement(diagnostics.context) !== null) return "; it will soon transfer leadership";
  return diagnostics.disk.hasFreeSpace
    ? "; it remains the leader because too few other voters respond and have free space"
    : "; it remains the leader because no voter with free space could replace it";
}
