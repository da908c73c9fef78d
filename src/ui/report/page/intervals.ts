/** Chooses the intervals of time that a report's page shows, and formats times in UTC. */
import type { SlowRequest, Transition } from "../../../client/index";
import { formatClockTime } from "../../dashboard/view/formats";
import type { Interval, OutageSpan } from "../../dashboard/view/transitions";
import type { ReportData } from "../data";
import { VAGUE_MS_MIN } from "../story/moments";
import type { Outage } from "../story/outages";
import type { Incident } from "../story/story";

/** A report is read in other time zones than it was written in. */
export const TIME_ZONE = "UTC";

/** Formats a time as `2026-03-01 14:03:27`. */
export const formatDateTime = (atMs: number): string =>
  new Date(atMs).toISOString().slice(0, 19).replace("T", " ");

const LENGTH_MS_MIN = 100;
const MARGIN_MS_MIN = 3_000;

/** The report's window without the time before the first record. */
export function recordedWindow({ from_ms, nodes, to_ms }: ReportData): Interval {
  const firstMs = Math.min(...nodes.flatMap(({ transitions }) => transitions[0]?.wall_ms ?? []));
  const fromMs = firstMs < to_ms ? Math.max(from_ms, firstMs) : from_ms;
  return { fromMs: Math.min(fromMs, to_ms - LENGTH_MS_MIN), toMs: to_ms };
}

/** Returns an interval of this length within `bounds`, centred on `atMs` if possible. */
export function centredOn(atMs: number, wantedMs: number, bounds: Interval): Interval {
  const lengthMs = Math.min(bounds.toMs - bounds.fromMs, Math.max(LENGTH_MS_MIN, wantedMs));
  const fromMs = Math.max(bounds.fromMs, Math.min(atMs - lengthMs / 2, bounds.toMs - lengthMs));
  return { fromMs: Math.floor(fromMs), toMs: Math.ceil(fromMs + lengthMs) };
}

/** Adds a margin on both sides, which shows the state before and after. */
export function around({ fromMs, toMs }: Interval, bounds: Interval): Interval {
  const marginMs = Math.max(MARGIN_MS_MIN, (toMs - fromMs) / 4);
  return centredOn((fromMs + toMs) / 2, toMs - fromMs + 2 * marginMs, bounds);
}

/** Covers an incident and its outages. A node that never returned does not extend it. */
export function incidentInterval(
  { from_ms, outages, to_ms }: Incident,
  window: Interval,
): Interval {
  const ends = outages.map((outage) => outage.to_ms ?? window.toMs);
  return {
    fromMs: Math.max(window.fromMs, from_ms),
    toMs: Math.min(window.toMs, Math.max(window.fromMs, to_ms ?? from_ms, ...ends)),
  };
}

/** Splits an outage whose start or end is vague into what is certain and what is possible. */
export function outageSpans(outage: Outage, window: Interval): readonly OutageSpan[] {
  const { from_bounds, from_ms, scope, to_bounds, to_ms } = outage;
  const narrow = ([earliestMs, latestMs]: readonly [number, number], atMs: number) =>
    latestMs - earliestMs > VAGUE_MS_MIN
      ? ([earliestMs, latestMs] as const)
      : ([atMs, atMs] as const);
  const [earliestMs, fromMs] = narrow(from_bounds, from_ms);
  const [toMs, latestMs] =
    to_bounds && to_ms ? narrow(to_bounds, to_ms) : [window.toMs, window.toMs];
  const label = scope === "all" ? "unavailable" : "rejected";
  const possible = { fromMs: earliestMs, toMs: latestMs, label: "", isCertain: false };
  return [
    ...(earliestMs < fromMs || toMs < latestMs ? [possible] : []),
    // An outage of less than a millisecond is drawn too.
    ...(fromMs <= toMs ? [{ fromMs, toMs: toMs + 1, label, isCertain: true }] : []),
  ];
}

/** Extends an interval until the disks have recovered, which a node records with a delay. */
export function withRecovery(interval: Interval, transitions: readonly Transition[]): Interval {
  const disks = transitions.filter(({ machine }) => machine === "disk");
  const recoveries = disks
    .filter(({ wall_ms }) => wall_ms >= interval.fromMs && wall_ms <= interval.toMs)
    .filter(({ to }) => to !== "ok")
    .flatMap(
      (fault) =>
        disks.find(
          ({ node, to, wall_ms }) => node === fault.node && to === "ok" && wall_ms > fault.wall_ms,
        )?.wall_ms ?? [],
    );
  return { ...interval, toMs: Math.max(interval.toMs, ...recoveries) };
}

/** Nodes record a fault only after a timeout, so the start of an incident looks healthy. */
const EVIDENCE_SHARE = 2 / 3;

/** Returns a moment at which the records show an incident. */
export function evidenceMs(
  incident: Incident,
  window: Interval,
  transitions: readonly Transition[],
): number {
  const { fromMs, toMs } = incidentInterval(incident, window);
  const share = incident.to_ms === null ? 1 : EVIDENCE_SHARE;
  const firstMs = transitions.find(({ wall_ms }) => wall_ms >= fromMs)?.wall_ms ?? fromMs;
  const latestMs = incident.to_ms === null ? window.toMs : toMs;
  return Math.max(fromMs + share * (toMs - fromMs), Math.min(firstMs, latestMs));
}

/** Returns the slow requests of the window, and of the load interval in which the window begins. */
export function slowRequestsOf({
  from_ms,
  nodes,
  to_ms,
}: ReportData): readonly (SlowRequest & { node: number })[] {
  return nodes
    .flatMap(({ id, load }) => {
      const first = load?.intervals.find(({ wall_ms }) => wall_ms > from_ms);
      const fromMs = Math.min(from_ms, first ? first.wall_ms - first.interval_ms : from_ms);
      return (load?.slow_requests ?? [])
        .filter(({ wall_ms }) => wall_ms >= fromMs && wall_ms <= to_ms)
        .map((request) => ({ ...request, node: id }));
    })
    .sort((a, b) => b.wall_ms - a.wall_ms);
}

const TICKS_MAX = 8;
const DAY_MS = 86_400_000;
const STEPS_MS = [
  20,
  50,
  100,
  200,
  500,
  ...[1, 2, 5, 10, 15, 30].flatMap((count) => [count * 1_000, count * 60_000]),
  ...[1, 3, 6, 12].map((hours) => hours * 3_600_000),
].sort((a, b) => a - b);

/** Returns the round times within an interval, with their labels. */
export function timeTicks({ fromMs, toMs }: Interval): { atMs: number; label: string }[] {
  const wantedMs = (toMs - fromMs) / TICKS_MAX;
  const stepMs = STEPS_MS.find((ms) => ms >= wantedMs) ?? Math.ceil(wantedMs / DAY_MS) * DAY_MS;
  const format = (atMs: number): string => {
    if (stepMs >= 3_600_000) return formatDateTime(atMs).slice(5, 16);
    return formatClockTime(atMs, TIME_ZONE).slice(0, stepMs < 1_000 ? 11 : 8);
  };
  const ticks = [];
  for (let atMs = Math.ceil(fromMs / stepMs) * stepMs; atMs <= toMs; atMs += stepMs) {
    ticks.push({ atMs, label: format(atMs) });
  }
  return ticks;
}
