/**
 * The one syntax of durations, in flags, variables and requests: `150ms`, `1.5s`, `1h30m`, `90d`.
 * It includes every form that Balsa prints, such as `1.5 s`, `2 min` and `7 days`.
 */

const UNITS: readonly (readonly [ms: number, names: string])[] = [
  [1, "ms"],
  [1_000, "s sec second seconds"],
  [60_000, "m min minute minutes"],
  [3_600_000, "h hour hours"],
  [86_400_000, "d day days"],
];
const MS_PER_UNIT = new Map(
  UNITS.flatMap(([ms, names]) => names.split(" ").map((name) => [name, ms] as const)),
);

/** Longest first, so that `min` is not read as `m`. */
const UNIT = [...MS_PER_UNIT.keys()].sort((a, b) => b.length - a.length).join("|");
/** The dashboard prints a no-break space before the unit. */
const SPACE = "[ \\u00a0]?";
const termPattern = (integer: string) => `(${integer}(?:\\.[0-9]{1,9})?)${SPACE}(${UNIT})`;
const FIRST_TERM = termPattern("(?:0|[1-9][0-9]{0,12})");
/** Later terms may have leading zeros, as in `1h05m`. */
const TERM = termPattern("[0-9]{1,13}");

/** The regular expression for a duration, for use in schemas. */
export const DURATION_PATTERN = `^${FIRST_TERM}(?:${SPACE}${TERM}){0,4}$`;

/** About 1,900 years: added to the current time, it is still a valid date. */
const DURATION_MS_MAX = 60_000_000_000_000;

const duration = new RegExp(DURATION_PATTERN);
const terms = new RegExp(TERM, "g");

/** The duration in ms, rounded up to a whole number; null if `text` is not a duration. */
export function parseDurationMs(text: string): number | null {
  if (!duration.test(text)) return null;
  let totalMs = 0;
  for (const [, count, unit = ""] of text.matchAll(terms)) {
    totalMs += Number(count) * (MS_PER_UNIT.get(unit) ?? Number.NaN);
  }
  // In floating point, 1.1 * 1000 is slightly more than 1100.
  if (!Number.isInteger(totalMs)) totalMs = Math.ceil(Number(totalMs.toPrecision(15)));
  return totalMs <= DURATION_MS_MAX ? totalMs : null;
}

/** Completes a sentence about `text`, which is not a valid duration. */
export function describeBadDuration(text: string): string {
  const hint = /^(0|[1-9][0-9]{0,8})$/.test(text) ? `; add a unit, as in ${text}s` : "";
  return `is not a duration such as 500ms, 5s, 2m, 1h30m, 90d${hint}`;
}
