/** Formats durations, sizes, lists and counts for use in sentences. */

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** Formats a rounded duration, such as "0.42 ms", "612 ms", "14 s", "3 min", "5 h" or "30 d". */
export function duration(ms: number): string {
  if (ms < 10) return `${Number(ms.toFixed(ms < 1 ? 2 : 1))} ms`;
  if (ms < 999.5) return `${Math.round(ms)} ms`;
  if (ms < 10 * SECOND_MS) return `${Number((ms / SECOND_MS).toFixed(1))} s`;
  if (ms < 119.5 * SECOND_MS) return `${Math.round(ms / SECOND_MS)} s`;
  if (ms < 119.5 * MINUTE_MS) return `${Math.round(ms / MINUTE_MS)} min`;
  if (ms < 100 * HOUR_MS) return `${Math.round(ms / HOUR_MS)} h`;
  return `${Math.round(ms / DAY_MS)} d`;
}

/** Formats a list as "1", "1 and 2" or "1, 2 and 3". */
export function formatList(words: readonly (string | number)[]): string {
  const last = words.at(-1);
  if (last === undefined) return "none";
  return words.length === 1 ? `${last}` : `${words.slice(0, -1).join(", ")} and ${last}`;
}

/** Formats node ids as "no node", "node 1" or "nodes 1 and 2". */
export const formatNodes = (ids: Iterable<number>): string => {
  const sorted = [...ids].sort((a, b) => a - b);
  if (sorted.length === 0) return "no node";
  return `${sorted.length === 1 ? "node" : "nodes"} ${formatList(sorted)}`;
};

/** Formats a count with its noun, such as "1 entry" or "2 entries". */
export const formatCount = (count: number, one: string, more: string): string =>
  `${count} ${count === 1 ? one : more}`;

const BYTE_UNITS = ["bytes", "KiB", "MiB", "GiB", "TiB"];

/** Formats a rounded size, such as "612 bytes", "1.5 MiB" or "294 MiB". */
export function formatBytes(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(1, bytes)) / 10), BYTE_UNITS.length - 1);
  const amount = bytes / 1024 ** power;
  return `${Number(amount.toFixed(amount < 100 ? 1 : 0))} ${BYTE_UNITS[power]}`;
}

/** Truncates text to `length` UTF-16 units, including the ellipsis. Leaves no lone surrogate. */
export const truncate = (text: string, length: number): string =>
  text.length > length ? `${text.slice(0, length - 1).toWellFormed()}…` : text;

/** Quotes an argument of a suggested command, if a shell would otherwise change it. */
export const quoteForShell = (word: string): string =>
  /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
