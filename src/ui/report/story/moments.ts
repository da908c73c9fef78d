/** Times that the records show only approximately, and their wording. */
import { duration } from "../../../base/wording";

/** A time on the report's clock: the best estimate, and the bounds that the records allow. */
export interface Moment {
  readonly atMs: number;
  readonly earliestMs: number;
  readonly latestMs: number;
}

export const NEVER_MS = Number.POSITIVE_INFINITY;

export const around = (atMs: number, beforeMs = 0, afterMs = 0): Moment => ({
  atMs,
  earliestMs: atMs - beforeMs,
  latestMs: atMs + afterMs,
});

export const between = (earliestMs: number, latestMs: number): Moment => ({
  atMs: (earliestMs + latestMs) / 2,
  earliestMs,
  latestMs,
});

export const NEVER: Moment = around(NEVER_MS);

/** Returns the time at which `count` of the events had happened. */
export function nth(moments: readonly Moment[], count: number): Moment {
  const pick = (field: keyof Moment): number =>
    moments.map((moment) => moment[field]).sort(ascending)[count - 1] ?? NEVER_MS;
  return { atMs: pick("atMs"), earliestMs: pick("earliestMs"), latestMs: pick("latestMs") };
}

/** Returns the time of the first of the events, or `NEVER` if there are none. */
export const earliest = (moments: readonly Moment[]): Moment => nth(moments, 1);

/** Returns the time of the last of the events, or `NEVER` if there are none. */
export const latest = (moments: readonly Moment[]): Moment => nth(moments, moments.length);

/** Subtraction would not order two infinite times. */
export const ascending = (a: number, b: number): number => Number(a > b) - Number(a < b);

/** A period that has not ended has `toMs` of `NEVER_MS`. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export const overlaps = (a: Period, b: Period, slackMs = 0): boolean =>
  a.fromMs <= b.toMs + slackMs && b.fromMs <= a.toMs + slackMs;

export const instant = (atMs: number): Period => ({ fromMs: atMs, toMs: atMs });

/** The period in which a moment lies. */
export const onsetOf = ({ earliestMs, latestMs }: Moment): Period => ({
  fromMs: earliestMs,
  toMs: latestMs,
});

export const cover = (periods: readonly Period[]): Period => ({
  fromMs: Math.min(...periods.map(({ fromMs }) => fromMs)),
  toMs: Math.max(...periods.map(({ toMs }) => toMs)),
});

/** Groups periods that overlap, directly or through others. The groups are oldest first. */
export function groupOverlapping<Item extends Period>(
  items: readonly Item[],
  slackMs = 0,
): readonly (readonly [Item, ...Item[]])[] {
  const groups: [Item, ...Item[]][] = [];
  let endMs = Number.NEGATIVE_INFINITY;
  for (const item of [...items].sort((a, b) => a.fromMs - b.fromMs)) {
    if (item.fromMs <= endMs + slackMs) groups.at(-1)?.push(item);
    else groups.push([item]);
    endMs = Math.max(endMs, item.toMs);
  }
  return groups;
}

/** Returns the parts of a period that none of the others covers, oldest first. */
export function subtract(period: Period, others: readonly Period[]): readonly Period[] {
  const holes = groupOverlapping(others).map(cover);
  return [...holes, instant(NEVER_MS)]
    .map((hole, at) => ({
      fromMs: Math.max(period.fromMs, holes[at - 1]?.toMs ?? period.fromMs),
      toMs: Math.min(period.toMs, hole.fromMs),
    }))
    .filter(({ fromMs, toMs }) => fromMs < toMs);
}

/** Formats the time of day in UTC, such as "14:03:27". */
export const formatTime = (atMs: number): string => new Date(atMs).toISOString().slice(11, 19);

/** Rounds up to the second, so that "by 14:03:28" stays true. */
export const formatUpperBound = (atMs: number): string =>
  formatTime(Math.ceil(atMs / 1_000) * 1_000);

export const formatDate = (atMs: number): string => new Date(atMs).toISOString().slice(0, 10);

/** Bounds that are further apart than this make an estimate misleading. */
export const VAGUE_MS_MIN = 2_000;

/** Formats a time as "at 14:03:27". An uncertain one is never given without saying so. */
export function formatMoment({ atMs, earliestMs, latestMs }: Moment, preposition = "at"): string {
  const widthMs = latestMs - earliestMs;
  const isExact = Math.floor(earliestMs / 1_000) === Math.floor(latestMs / 1_000);
  if (widthMs <= VAGUE_MS_MIN)
    return `${preposition} ${isExact ? "" : "about "}${formatTime(atMs)}`;
  const range = earliestMs > 0 ? `between ${formatTime(earliestMs)} and` : "before";
  return `${preposition === "at" ? "" : "starting "}${range} ${formatUpperBound(latestMs)}`;
}

/** Formats a length as "for 5 s", or says that the period has not ended. */
export const formatLength = ({ fromMs, toMs }: Period, isEndRecorded: boolean): string =>
  toMs === NEVER_MS
    ? "until the end of the records"
    : `for ${isEndRecorded ? "about" : "at least"} ${duration(Math.max(0, toMs - fromMs))}`;
