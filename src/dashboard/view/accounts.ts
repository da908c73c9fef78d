/** Converts the key prefixes of an account between the API and the form. */
import { escapeInvisible } from "./formats";
import { findJsonError } from "./values";

export interface PrefixesEdit {
  readonly isAll: boolean;
  /** One prefix per line. */
  readonly text: string;
}

/** Quotes a prefix that a plain line would change or hide. */
function formatPrefix(prefix: string): string {
  const isPlain = prefix === escapeInvisible(prefix).trim() && !prefix.startsWith('"');
  return isPlain ? prefix : escapeInvisible(JSON.stringify(prefix));
}

const parsePrefix = (line: string): string =>
  line.startsWith('"') && findJsonError(line) === null ? JSON.parse(line) : line;

export const toPrefixesEdit = (prefixes: readonly string[]): PrefixesEdit => ({
  isAll: prefixes.includes(""),
  text: prefixes
    .filter((prefix) => prefix !== "")
    .map(formatPrefix)
    .join("\n"),
});

/** Ignores blank lines, because an empty prefix would grant access to all keys. */
export function toPrefixes({ isAll, text }: PrefixesEdit): string[] {
  if (isAll) return [""];
  const prefixes = text.split("\n").map((line) => parsePrefix(line.trim()));
  return [...new Set(prefixes)].filter((prefix) => prefix !== "");
}

export function describePrefixes(prefixes: readonly string[]): string {
  if (prefixes.length === 0) return "no keys";
  return prefixes.includes("") ? "all keys" : prefixes.map(formatPrefix).join(", ");
}
