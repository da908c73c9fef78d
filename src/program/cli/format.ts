/** Formats durations, sizes, keys and wrapped text. */
import type { Terminal } from "./terminal";

export { escapeControls } from "../../base/control-characters";

const S = 1_000;
const MIN = 60 * S;
const HOUR = 60 * MIN;

/** Formats a duration in at most five characters. */
export function formatAge(ms: number): string {
  if (ms < S) return `${Math.round(ms)}ms`;
  if (ms < 100 * S) return `${(ms / S).toFixed(ms < 10 * S ? 1 : 0)}s`;
  if (ms < 100 * MIN) return `${Math.round(ms / MIN)}min`;
  return `${Math.round(ms / HOUR)}h`;
}

/** Like `formatAge`, but long times are in days. */
export const formatTtl = (ms: number): string =>
  ms < 100 * HOUR ? formatAge(ms) : `${Math.round(ms / (24 * HOUR))}d`;

export const formatKeyCount = (count: number): string => (count === 1 ? "1 key" : `${count} keys`);

const KIB = 1_024;
const UNITS = ["bytes", "KiB", "MiB", "GiB", "TiB"] as const;

/** Formats a size with about three significant digits. */
export function formatSize(bytes: number): string {
  const power = bytes < 1 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log2(bytes) / 10));
  const amount = bytes / KIB ** power;
  return `${amount >= 100 || power === 0 ? Math.round(amount) : amount.toFixed(1)} ${UNITS[power]}`;
}

/** Text is not wrapped if fewer columns than this are available. */
const COLUMNS_MIN = 20;

/** Returns `head` followed by `text`. On a terminal, the text wraps with a hanging indent. */
export function hangingIndent(head: string, text: string, terminal: Terminal): string {
  const indent = Bun.stringWidth(head);
  const columns = terminal.columns - indent;
  if (!terminal.isInteractive || columns < COLUMNS_MIN) return `${head}${text}\n`;
  const lines = Bun.wrapAnsi(text, columns).split("\n");
  return `${head}${lines.join(`\n${" ".repeat(indent)}`)}\n`;
}

/** Formats a key. Binary keys get the prefix `base64:`, as in the log. */
export const formatKey = (of: {
  readonly key: string;
  readonly key_encoding?: "base64";
}): string => (of.key_encoding === undefined ? of.key : `${of.key_encoding}:${of.key}`);
