/** Escapes the characters with which stored or received text could control a terminal. */

/** Control characters, line separators, and the characters that change the writing direction. */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** The escapes are those of JSON, so compact JSON keeps its meaning. */
function escapeOne(character: string): string {
  const short = JSON.stringify(character).slice(1, -1);
  if (short !== character) return short;
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** For text that must stay within one line or table cell. */
export const escapeControls = (text: string): string => text.replace(CONTROLS, escapeOne);

/** For text of several lines: keeps line feeds and tabs. */
export const escapeControlsInLines = (text: string): string =>
  text.replace(CONTROLS, (one) => (one === "\n" || one === "\t" ? one : escapeOne(one)));

/**
 * Formats the name of an account or role. It is quoted like a JSON string if it could be mistaken
 * for several names, for a label in parentheses, or for another name.
 */
export function formatName(name: string): string {
  if (/^[^\s\p{C}",()]+$/u.test(name)) return name;
  const escapeUnits = (text: string) => text.split("").map(escapeOne).join("");
  return JSON.stringify(name).replace(/[^\S ]|[\p{Cc}\p{Cf}]/gu, escapeUnits);
}
