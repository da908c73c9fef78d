/** Describes the transitions of the machine that takes snapshots and truncates the log. */

import { formatCount } from "../../actors/runtime/status-messages";
import type {
  SnapshotterContext,
  SnapshotterEvent,
} from "../../machines/snapshots/snapshotter-setup";
import type { MachineDescriber, StateChange } from "../machine-tracker";

type SnapshotterChange = StateChange<SnapshotterContext, SnapshotterEvent>;

export const snapshotterDescriber: MachineDescriber<SnapshotterContext, SnapshotterEvent> = {
  event,
  reason,
  index: ({ last }) => last.index,
  facts: ({ appliedIndex, last, logBytes }) => ({
    last_snapshot_index: last.index,
    applied_index: appliedIndex,
    log_bytes: logBytes,
  }),
};

const timers: Readonly<Record<string, string>> = {
  idle: "after interval",
  resting: "after roomDelay",
  "snapshotting.aligning": "after alignDelay",
};

function event({ cause, from }: SnapshotterChange): string {
  if (cause === "start") return "started";
  if (cause === "timer") return timers[from ?? ""] ?? "after interval";
  return cause.type;
}

function reason({ after, cause, from, to }: SnapshotterChange): string {
  const { appliedIndex, last } = after;
  const applied = formatCount(appliedIndex - last.index, "entry", "entries");
  switch (to) {
    case "snapshotting.aligning":
    case "snapshotting.writing":
      if (from === "snapshotting.aligning")
        return `the snapshot will contain everything up to index ${appliedIndex}`;
      return `${whyDue(cause, after)}: ${applied} since the last snapshot`;
    case "publishing.syncing":
      return "the snapshot is written";
    case "publishing.naming":
      return "the snapshot and the log entries that it replaces are on disk";
    case "truncating":
      return `the snapshot up to index ${last.index} is complete`;
    case "resting":
      return "the disk has no space for a snapshot";
    default:
      return whyIdle(from, cause, last.index);
  }
}

function whyDue(cause: SnapshotterChange["cause"], context: SnapshotterContext): string {
  if (cause === "timer") return "the snapshot interval has passed";
  if (cause === "start") return "the log has reached its size threshold";
  if (cause.type === "snapshot.requested") return "a snapshot was requested";
  return context.isDiskFull ? "the disk is full" : "the log has reached its size threshold";
}

function whyIdle(from: string | null, cause: SnapshotterChange["cause"], index: number): string {
  if (from === null) {
    return index === 0 ? "there is no snapshot yet" : `the last snapshot ends at index ${index}`;
  }
  if (typeof cause !== "string" && cause.type === "snapshot.installed") {
    return `the leader's snapshot up to index ${index} has replaced the state of this node`;
  }
  return from === "truncating" ? "old log entries are deleted" : "there is nothing new to snapshot";
}
