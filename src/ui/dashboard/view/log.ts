/** Scales the logs of all nodes for display, and describes the effects of entries. */
import type { LiveAnswer, LogItem } from "../../../client/index";
import type { LogIndexes } from "./node-view";

/** How much of the log is shown: all of it, or this many of its last entries. */
export type LogRange = "all" | 1_000 | 100;

export interface LogBar {
  /** Positions from 0 to 1 along the bar, in ascending order. */
  readonly snapshot: number;
  readonly applied: number;
  readonly committed: number;
  readonly last: number;
}

interface LogScale {
  readonly firstIndex: number;
  readonly lastIndex: number;
}

/** Returns a common scale that ends at the last index of the longest log. */
export function logScale(logs: readonly LogIndexes[], range: LogRange): LogScale {
  const lastIndex = Math.max(1, ...logs.map((indexes) => indexes.lastIndex));
  const firstIndex = range === "all" ? 0 : Math.max(0, lastIndex - range);
  return { firstIndex, lastIndex };
}

/** Maps the indexes of a log onto the scale. */
export function logBar(indexes: LogIndexes, { firstIndex, lastIndex }: LogScale): LogBar {
  const toFraction = (index: number) =>
    Math.min(1, Math.max(0, (index - firstIndex) / (lastIndex - firstIndex)));
  return {
    snapshot: toFraction(indexes.snapshotIndex),
    applied: toFraction(indexes.appliedIndex),
    committed: toFraction(indexes.commitIndex),
    last: toFraction(indexes.lastIndex),
  };
}

/**
 * Returns a follower's lag in entries, as reported by the leader. It is null without a leader, and
 * until a new leader has found the match index. Comparing the reports of two nodes would be wrong
 * under load, because they are taken at different times.
 */
export function entriesBehind(leader: LiveAnswer | null, id: number): number | null {
  const peer = leader?.peers.find((one) => one.id === id);
  const match = peer?.match_index ?? null;
  const isMatchIndexKnown = match !== 0 || peer?.replicator?.startsWith("probe") !== true;
  return leader === null || match === null || !isMatchIndexKnown
    ? null
    : leader.log.last_index - match;
}

const REASONS: Readonly<Record<NonNullable<LogItem["reason"]>, string>> = {
  precondition_failed: "condition failed",
  key_not_found: "no such key",
  no_change: "nothing to change",
  refused: "refused",
  repeated: "repeated request",
  idempotency_mismatch: "idempotency key used before",
};

/** Explains why an entry had no effect. Returns null if it took effect. */
export function effectNote({ reason, took_effect }: Pick<LogItem, "reason" | "took_effect">) {
  if (took_effect === true) return null;
  return reason ? REASONS[reason] : "effect unknown";
}

const entryTime = new Intl.DateTimeFormat("en-GB", {
  day: "numeric",
  month: "short",
  hour: "2-digit",
  minute: "2-digit",
  second: "2-digit",
});

/** Formats the time of an entry as `2 Mar, 09:15:04` in the local time zone. */
export const formatEntryTime = (wallMs: number | null): string =>
  wallMs === null ? "unknown" : entryTime.format(wallMs);
