/**
 * Counts the writes in the recorded load. Its intervals last seconds and differ between nodes, so
 * a count cannot be attributed to an incident, and the story gives one for the whole window.
 */
import { formatCount, formatList } from "../../../base/wording";
import type { ReportData } from "../data";
import { cover, overlaps, type Period } from "./moments";

/** Its period is that of the intervals, which can reach beyond the window. */
export interface WriteCount extends Period {
  readonly total: number;
  readonly failed: number;
  readonly codes: readonly string[];
}

export const COUNT_CAVEAT =
  "the count of writes can be too low: it covers only the nodes that responded, since their " +
  "last start and for an hour at most, and no request that did not reach them";

/** Returns null if no write is recorded in the window. */
export function countWrites({ from_ms, nodes, to_ms }: ReportData): WriteCount | null {
  const intervals = nodes
    .flatMap(({ load }) => load?.intervals ?? [])
    .map(({ interval_ms, wall_ms, writes }) => ({
      ...writes,
      fromMs: wall_ms - interval_ms,
      toMs: wall_ms,
    }))
    .filter((each) => each.total > 0 && overlaps(each, { fromMs: from_ms, toMs: to_ms }));
  if (intervals.length === 0) return null;
  return {
    ...cover(intervals),
    total: intervals.reduce((sum, { total }) => sum + total, 0),
    failed: intervals.reduce((sum, { failed }) => sum + failed, 0),
    codes: [...new Set(intervals.flatMap(({ errors }) => Object.keys(errors)))].sort(),
  };
}

export function describeWrites({ codes, failed, total }: WriteCount, period: string): string {
  const failures = failed === 0 ? "none failed" : `${failed} failed (${formatList(codes)})`;
  const writes = formatCount(total, "write", "writes");
  return `of the ${writes} that the nodes counted ${period}, ${failures}`;
}
