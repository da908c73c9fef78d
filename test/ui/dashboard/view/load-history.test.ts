import { expect, test } from "bun:test";
import { aggregateLoad } from "../../../../src/ui/dashboard/view/load";
import {
  describeMissingLoad,
  fillFromHistory,
  HISTORY_MS,
  loadAt,
  mergeIntervals,
  toStaircase,
  withAnswer,
} from "../../../../src/ui/dashboard/view/load-history";

const idle = { total: 0, failed: 0, p50_ms: null, p99_ms: null, max_ms: null };
const interval = (endMs: number, writes = {}, lengthMs = 5_000) => ({
  wall_ms: endMs,
  monotonic_ms: endMs,
  interval_ms: lengthMs,
  writes: { ...idle, ...writes },
  reads: idle,
  syncs: idle,
});
const rates = ({ loads }) => loads.map(({ writesPerSecond }) => writesPerSecond);

test("adds the rates of nodes whose intervals are not aligned, and takes the slowest", () => {
  const merged = mergeIntervals([
    [interval(5_000, { total: 50, p99_ms: 3 }), interval(10_000, { total: 100, failed: 10 })],
    [interval(7_500, { total: 500, p99_ms: 9 }), interval(10_000, { total: 0 }, 2_500)],
  ]);
  expect(merged.times).toEqual([2.5, 7.5]);
  expect(rates(merged)).toEqual([110, 68]);
  expect(merged.loads[1]).toMatchObject({ writeP99Ms: 9, failedPerSecond: 2 });
});

test("an interval in which every write failed has no throughput and no latency", () => {
  const { loads } = mergeIntervals([[interval(5_000, { total: 50, failed: 50, p50_ms: 5_000 })]]);
  expect(loads).toMatchObject([{ writesPerSecond: 0, failedPerSecond: 10, writeP50Ms: null }]);
});

test("a staircase shows failures only within the intervals that counted them", () => {
  const failing = { total: 10, failed: 10 };
  const stairs = toStaircase([
    [interval(7_000), interval(12_000, failing), interval(17_001)],
    [interval(8_000), interval(13_000, failing), interval(30_000)],
  ]);
  const times = [1_000, 6_999, 7_000, 8_000, 12_500, 13_000, 20_000, 30_000, 36_000];
  const failures = times.map((atMs) => loadAt(stairs, atMs)?.failedPerSecond);
  expect(failures).toEqual([undefined, 0, 2, 4, 2, 0, null, 0, undefined]);
  const readLater = toStaircase([[interval(5_000, failing)], [interval(5_300, failing)]]);
  expect(loadAt(readLater, 5_200)?.failedPerSecond).toBe(4);
});

test("a time without records is a gap, and an idle time is zero", () => {
  expect(rates(mergeIntervals([[interval(5_000), interval(60_000)]]))).toEqual([0, null, 0]);
  expect(mergeIntervals([[], []])).toEqual({ times: [], loads: [] });
});

test("a suspension of a year is plotted as at most an hour", () => {
  const yearMs = 365 * 24 * HISTORY_MS;
  expect(mergeIntervals([[interval(yearMs, {}, yearMs)]]).times).toHaveLength(720);
});

test("dates intervals by their age, and keeps the hour before a restart", () => {
  const nowMs = 10 * HISTORY_MS;
  const known = [HISTORY_MS + 1, 60_000, 2_000].map((ageMs) => interval(nowMs - ageMs));
  const answer = { monotonic_ms: 6_000, intervals: [interval(5_000)] };
  const ages = withAnswer(known, answer, nowMs).map(({ wall_ms }) => nowMs - wall_ms);
  expect(ages).toEqual([60_000, 1_000]);
});

test("the history fills only the steps without a live sample", () => {
  const history = mergeIntervals([[5, 10, 15, 20].map((s) => interval(s * 1_000, { total: 5 }))]);
  const sample = { ...aggregateLoad([]), writesPerSecond: 7 };
  const filled = fillFromHistory({ times: [6, 19], loads: [sample, sample] }, history);
  expect(filled.times).toEqual([2.5, 6, 12.5, 19]);
  expect(rates(filled)).toEqual([1, 7, 1, 7]);
});

test("names the nodes whose load is missing while another one has its own", () => {
  const node = (name, ...endsMs) => ({ name, intervals: endsMs.map((ms) => interval(ms)) });
  const whole = node("1", 5_000, 10_000, 15_000, 20_000);
  const describe = (nodes, fromMs = -60_000) =>
    describeMissingLoad(nodes, { fromMs, toMs: 60_000 }, (ms) => `${ms / 1_000} s`);
  expect(describe([whole, node("2", 7_000, 12_000, 17_000)])).toBeNull();
  expect(describe([whole, node("2", 20_000), node("3")])).toEndWith(
    "lack node 2 from 0 s to 15 s, and node 3 from 0 s to 20 s.",
  );
  expect(describe([whole, node("2", 20_000)], 15_000)).toBeNull();
  expect(describe([node("1"), node("2")])).toBeNull();
});
