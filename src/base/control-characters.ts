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
