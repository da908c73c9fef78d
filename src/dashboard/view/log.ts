/** The logs of all nodes on one scale, and what their entries did. */
import type { LiveAnswer, LogItem } from "../../client/index";
import type { LogMarks } from "./node-view";

/** How much of the log is shown: all of it, or this many of its last entries. */
export type Reach = "all" | 1_000 | 100;

export interface LogBar {
  /** Each from 0 to 1 along the bar; each contains those before. */
  readonly snapshot: number;
  readonly applied: number;
  readonly committed: number;
  readonly last: number;
}

interface LogScale {
  readonly firstIndex: number;
  readonly lastIndex: number;
}

/** One scale for all: its end is the longest log's. */
export function logScale(logs: readonly LogMarks[], reach: Reach): LogScale {
  const lastIndex = Math.max(1, ...logs.map((marks) => marks.lastIndex));
  const firstIndex = reach === "all" ? 0 : Math.max(0, lastIndex - reach);
  return { firstIndex, lastIndex };
}

/** A log on the scale. */
export function logBar(marks: LogMarks, { firstIndex, lastIndex }: LogScale): LogBar {
  const part = (index: number) =>
    Math.min(1, Math.max(0, (index - firstIndex) / (lastIndex - firstIndex)));
  return {
    snapshot: part(marks.snapshotIndex),
    applied: part(marks.appliedIndex),
    committed: part(marks.commitIndex),
    last: part(marks.lastIndex),
  };
}

/**
 * How many entries a follower lacks, as the leader reports it; null without a leader, and until a
 * new leader has compared the logs. Reports of two nodes are from different moments, so their
 * difference would be wrong under load.
 */
export function entriesBehind(leader: LiveAnswer | null, id: number): number | null {
  const peer = leader?.peers.find((one) => one.id === id);
  const match = peer?.match_index ?? null;
  const isCompared = match !== 0 || peer?.replicator?.startsWith("probe") !== true;
  return leader === null || match === null || !isCompared ? null : leader.log.last_index - match;
}

const REASONS: Readonly<Record<NonNullable<LogItem["reason"]>, string>> = {
  precondition_failed: "condition failed",
  key_not_found: "no such key",
  no_change: "nothing to change",
  refused: "refused",
  repeated: "repeated request",
  idempotency_mismatch: "idempotency key used before",
};

/** null for an entry that took effect, which is the usual case. */
export function effectNote({ reason, took_effect }: Pick<LogItem, "reason" | "took_effect">) {
  if (took_effect === true) return null;
  return reason ? REASONS[reason] : "effect unknown";
}
