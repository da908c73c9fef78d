/**
 * The one way in which a search field is read. White space around the text is dropped, because it
 * is usually pasted by mistake. A name that really has some is written as the dashboard shows it,
 * with an escape such as `\u0020`.
 */

const ZERO_WIDTH_SPACE = "\u200b";
const ESCAPE = /\\u([0-9a-f]{4})/gi;

/** Returns the name or prefix that a search means. */
export function searchedName(text: string): string {
  const blanked = text.replaceAll(ZERO_WIDTH_SPACE, " ");
  const name = text.slice(blanked.length - blanked.trimStart().length, blanked.trimEnd().length);
  return name.replace(ESCAPE, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
}

/** Returns a text whose `searchedName` is exactly `name`. */
export const toSearchText = (name: string): string =>
  name.replace(
    /^[\s\u200b]|[\s\u200b]$|\\(?=u[0-9a-f]{4})/gi,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

const CONTROLS: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };

/** Returns the names that a search can stand for, the most literal first. */
export function searchedNames(text: string): readonly string[] {
  const name = searchedName(text);
  const withControls = name.replace(/\\([nrt])/g, (_, letter) => CONTROLS[letter] ?? "");
  return [...new Set([text, text.trim(), name, withControls])].filter((one) => one !== "");
}

/** The lower case of Σ depends on its position in a word, which a part of a name does not show. */
const fold = (text: string): string => text.toLowerCase().replaceAll("ς", "σ").normalize();

/** Returns whether a name contains the search, whatever its case. An empty search matches all. */
export function matcherOf(text: string): (name: string) => boolean {
  const parts = searchedNames(text).map(fold);
  if (parts.length === 0) return () => true;
  return (name) => {
    const folded = fold(name);
    return parts.some((part) => folded.includes(part));
  };
}
