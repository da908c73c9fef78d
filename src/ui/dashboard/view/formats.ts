/** Formats numbers, durations and times. */
import { duration } from "../../../base/wording";

const grouped = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });

/** Formats a count as `12,345`, and null as a dash. */
export const formatCount = (value: number | null): string =>
  value === null ? "–" : grouped.format(value);

/** Formats a count with its noun, as `1 key` or `12,345 keys`. */
export const formatCountOf = (count: number, one: string, many = `${one}s`): string =>
  `${formatCount(count)} ${count === 1 ? one : many}`;

/** Formats a rate as `0.8`, `12` or `1,200`. */
export function formatRate(value: number | null): string {
  if (value === null) return "–";
  return value > 0 && value < 9.95 ? value.toFixed(1) : grouped.format(value);
}

/** Formats a duration, and null as a dash. */
export const formatDuration = (ms: number | null): string => (ms === null ? "–" : duration(ms));

const timeFormat = (timeZone?: string) =>
  new Intl.DateTimeFormat("en-GB", {
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
    fractionalSecondDigits: 3,
    ...(timeZone !== undefined && { timeZone }),
  });
/** Cached, because creating a formatter is slow. */
const timeFormats = new Map<string | undefined, Intl.DateTimeFormat>();

/** Formats a time as `14:03:27.512`, by default in the local time zone. */
export function formatClockTime(wallMs: number, timeZone?: string): string {
  const format = timeFormats.get(timeZone) ?? timeFormat(timeZone);
  timeFormats.set(timeZone, format);
  return format.format(wallMs);
}

/** Formats a time as `14:03:27`. */
export const formatSecond = (wallMs: number, timeZone?: string): string =>
  formatClockTime(wallMs, timeZone).slice(0, 8);

/** Control characters, line breaks, invisible spaces and marks that change the text direction. */
const INVISIBLE = /[\p{Cc}\p{Zl}\p{Zp}\u200b\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/gu;
const ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

const escapeCharacter = (character: string): string =>
  ESCAPES[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;

/** Escapes invisible and control characters in JSON style. */
export const escapeInvisible = (text: string): string =>
  text.replaceAll(INVISIBLE, escapeCharacter);

/** Returns the part of `text` that a selection in `escapeInvisible(text)` touches. */
export function unescapeSelection(text: string, start: number, end: number): string {
  let selected = "";
  let offset = 0;
  for (const character of text) {
    const nextOffset = offset + escapeInvisible(character).length;
    if (Math.max(offset, start) < Math.min(nextOffset, end)) selected += character;
    offset = nextOffset;
  }
  return selected;
}

/** Also escapes a space at either end, which would make two keys look the same. */
export const escapeKey = (key: string): string =>
  escapeInvisible(key).replaceAll(/^\s|\s$/g, escapeCharacter);

/** A key as the page shows it. */
export const keyTitle = (item: { readonly key: string; readonly key_encoding?: "base64" }) =>
  item.key_encoding === undefined ? escapeKey(item.key) : `base64:${item.key}`;

const NAMES_SHOWN = 3;

/** Formats the first names of a list as `a, b, c and 12 more`. */
export function formatNameList(names: readonly string[], total = names.length): string {
  const shown = names.slice(0, NAMES_SHOWN);
  const more = total - shown.length;
  if (more <= 0) return shown.join(", ");
  return shown.length === 0
    ? `${formatCount(more)} not shown`
    : `${shown.join(", ")} and ${formatCount(more)} more`;
}
