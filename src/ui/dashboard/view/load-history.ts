/** The load of the cluster in the past, from the intervals that its nodes have kept. */

import type { LoadAnswer, LoadInterval } from "../../../client/index";
import { countServed, type LoadColumns, maxKnown, type PlottedLoad } from "./load";
import { clip, type Interval } from "./transitions";

/** The width of a plotted step, which is the usual length of an interval. */
const STEP_MS = 5_000;
/** How much history the nodes keep. */
export const HISTORY_MS = 3_600_000;

export interface RecordedLoad extends PlottedLoad {
  readonly syncP50Ms: number | null;
  readonly syncMaxMs: number | null;
}

/** The time that an interval shares with a step. */
interface Overlap {
  readonly interval: LoadInterval;
  readonly ms: number;
}

const stepAt = (wallMs: number): number => Math.floor(wallMs / STEP_MS);

/**
 * Merges the intervals of several nodes, which begin at different times, into common steps. Each
 * step is dated to its middle. Where no node has a record, a step of nulls interrupts the plot.
 */
export function mergeIntervals(
  nodes: readonly (readonly LoadInterval[])[],
): LoadColumns<RecordedLoad> {
  const byNode = nodes.map(splitIntoSteps);
  const recorded = new Set(byNode.flatMap((steps) => [...steps.keys()]));
  const withGaps = new Set([...recorded].flatMap((step) => [step, step + 1]));
  const steps = [...withGaps].sort((one, other) => one - other).slice(0, -1);
  return {
    times: steps.map((step) => ((step + 0.5) * STEP_MS) / 1_000),
    loads: steps.map((step) => loadOfStep(byNode.map((node) => node.get(step) ?? []))),
  };
}

function splitIntoSteps(intervals: readonly LoadInterval[]): ReadonlyMap<number, Overlap[]> {
  const steps = new Map<number, Overlap[]>();
  for (const interval of intervals) {
    const toMs = interval.wall_ms;
    // One interval can span a suspension of several days.
    const fromMs = toMs - Math.min(interval.interval_ms, HISTORY_MS);
    for (let step = stepAt(fromMs); step * STEP_MS < toMs; step++) {
      const ms = Math.min(toMs, (step + 1) * STEP_MS) - Math.max(fromMs, step * STEP_MS);
      if (ms > 0) steps.set(step, [...(steps.get(step) ?? []), { interval, ms }]);
    }
  }
  return steps;
}

/** Adds up the average rates of the nodes, and takes the highest latencies. */
function loadOfStep(nodes: readonly (readonly Overlap[])[]): RecordedLoad {
  const present = nodes.filter((overlaps) => overlaps.length > 0);
  const rate = (count: (interval: LoadInterval) => number): number | null =>
    present.length === 0 ? null : sum(present.map((overlaps) => averageRate(overlaps, count)));
  const highest = (latency: (interval: LoadInterval) => number | null): number | null =>
    maxKnown(present.flat().map(({ interval }) => latency(interval)));
  const served = (kind: "writes" | "reads", field: "p50_ms" | "p99_ms"): number | null =>
    highest((interval) => (countServed(interval[kind]) > 0 ? interval[kind][field] : null));
  return {
    writesPerSecond: rate(({ writes }) => countServed(writes)),
    readsPerSecond: rate(({ reads }) => countServed(reads)),
    failedPerSecond: rate(({ reads, writes }) => reads.failed + writes.failed),
    writeP50Ms: served("writes", "p50_ms"),
    writeP99Ms: served("writes", "p99_ms"),
    readP50Ms: served("reads", "p50_ms"),
    readP99Ms: served("reads", "p99_ms"),
    syncP50Ms: highest(({ syncs }) => syncs.p50_ms),
    syncMaxMs: highest(({ syncs }) => syncs.max_ms),
  };
}

function averageRate(overlaps: readonly Overlap[], count: (one: LoadInterval) => number): number {
  const shares = overlaps.map(({ interval, ms }) => (count(interval) * ms) / interval.interval_ms);
  return (1_000 * sum(shares)) / sum(overlaps.map(({ ms }) => ms));
}

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);

/**
 * Dates a node's intervals by their age on the page's clock, which is `nowMs`. The known intervals
 * that precede them are kept, because a node forgets its load when it restarts.
 */
export function withAnswer(
  known: readonly LoadInterval[],
  { intervals, monotonic_ms: answeredMs }: LoadAnswer,
  nowMs: number,
): readonly LoadInterval[] {
  const dated = intervals.map((one) => ({
    ...one,
    wall_ms: nowMs - (answeredMs - one.monotonic_ms),
  }));
  const startMs = dated[0] === undefined ? nowMs : dated[0].wall_ms - dated[0].interval_ms;
  const earlier = known.filter(({ wall_ms: endMs }) => endMs <= startMs);
  return [...earlier, ...dated].filter(({ wall_ms: endMs }) => endMs > nowMs - HISTORY_MS);
}

/** Fills the times without a live sample from the history, such as those of a hidden tab. */
export function fillFromHistory(
  live: LoadColumns,
  history: LoadColumns<PlottedLoad>,
): LoadColumns<PlottedLoad> {
  // The first frame of a node has no rates, and would interrupt the line.
  const samples = toPoints(live).filter(
    ({ load }) => load.writesPerSecond !== null || load.isSilent,
  );
  const sampled = new Set(samples.map(({ time }) => stepAt(time * 1_000)));
  const missing = toPoints(history).filter(({ time }) => !sampled.has(stepAt(time * 1_000)));
  const points = [...missing, ...samples].sort((one, other) => one.time - other.time);
  return { times: points.map(({ time }) => time), loads: points.map(({ load }) => load) };
}

const toPoints = <Row>({ loads, times }: LoadColumns<Row>) =>
  loads.map((load, at) => ({ load, time: times[at] ?? 0 }));

/** Boundaries of intervals that are closer than this count as one. */
const BOUNDARY_GAP_MS_MIN = 50;
/** The nodes are read at slightly different times, which must not look like a drop at the end. */
const READ_SPREAD_MS = 1_000;

/**
 * Merges the intervals of several nodes into a staircase that changes only where an interval begins
 * or ends. Common steps and sloped lines would show a failure before its interval had begun.
 */
export function toStaircase(
  nodes: readonly (readonly LoadInterval[])[],
): LoadColumns<RecordedLoad> {
  const boundaries = nodes
    .flat()
    .flatMap(({ interval_ms, wall_ms }) => [wall_ms - interval_ms, wall_ms])
    .sort((one, other) => one - other)
    .filter((atMs, at, all) => atMs - (all[at - 1] ?? -Infinity) >= BOUNDARY_GAP_MS_MIN);
  const stairs = boundaries.flatMap((fromMs, at) => {
    const toMs = boundaries[at + 1];
    if (toMs === undefined) return [];
    const middleMs = (fromMs + toMs) / 2;
    const overlaps = nodes.map((intervals) => {
      const interval = intervals.find(
        ({ wall_ms }, index) =>
          wall_ms + (index === intervals.length - 1 ? READ_SPREAD_MS : 0) > middleMs,
      );
      const hasBegun = interval && interval.wall_ms - interval.interval_ms <= middleMs;
      return hasBegun ? [{ interval, ms: toMs - fromMs }] : [];
    });
    const load = loadOfStep(overlaps);
    return [fromMs, toMs - 1].map((atMs) => ({ load, time: atMs / 1_000 }));
  });
  return { times: stairs.map(({ time }) => time), loads: stairs.map(({ load }) => load) };
}

/** Returns the load of a staircase at a time. Its last stair extends for one step. */
export function loadAt<Row>({ loads, times }: LoadColumns<Row>, wallMs: number): Row | undefined {
  const at = times.findLastIndex((time) => time <= wallMs / 1_000);
  const hasEnded = wallMs > (times.at(-1) ?? 0) * 1_000 + STEP_MS;
  return hasEnded ? undefined : loads[at];
}

/** The start of a node, which has served nothing yet, may lack an interval. */
const MISSING_MS_MIN = STEP_MS;

/**
 * Returns the parts of `shown` in which another node has recorded its load, and this one has not.
 * A node forgets its load when it restarts.
 */
function findMissingLoad(
  own: readonly LoadInterval[],
  all: readonly LoadInterval[],
  shown: Interval,
): readonly Interval[] {
  const startOf = (one: LoadInterval): number => one.wall_ms - one.interval_ms;
  const fromMs = Math.max(shown.fromMs, Math.min(...all.map(startOf)));
  const toMs = Math.min(shown.toMs, Math.max(...all.map(({ wall_ms }) => wall_ms)));
  const starts = [fromMs, ...own.map(({ wall_ms }) => wall_ms)];
  const ends = [...own.map(startOf), toMs];
  return starts
    .flatMap((atMs, at) => clip({ fromMs: atMs, toMs: ends[at] ?? toMs }, { fromMs, toMs }))
    .filter((gap) => gap.toMs - gap.fromMs > MISSING_MS_MIN);
}

export interface NodeLoad {
  readonly name: string;
  readonly intervals: readonly LoadInterval[];
}

/** Says which nodes the plots lack, and when. Returns null if they have all. */
export function describeMissingLoad(
  nodes: readonly NodeLoad[],
  shown: Interval,
  formatTime: (atMs: number) => string,
): string | null {
  const all = nodes.flatMap(({ intervals }) => intervals);
  const parts = nodes.flatMap(({ intervals, name }) => {
    const gaps = findMissingLoad(intervals, all, shown);
    const periods = gaps.map((gap) => `from ${formatTime(gap.fromMs)} to ${formatTime(gap.toMs)}`);
    return periods.length === 0 ? [] : `node ${name} ${periods.join(" and ")}`;
  });
  if (parts.length === 0) return null;
  return `The plots can be too low, because they lack ${parts.join(", and ")}.`;
}
