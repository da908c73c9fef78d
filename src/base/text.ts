/** Turns the bytes of a file or a body into text. */
import { web } from "./web-globals";

export function markedEncoding(bytes: Uint8Array): "utf-16le" | "utf-16be" | null {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return "utf-16le";
  return bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : null;
}

/** Decodes UTF-8, or the UTF-16 that a byte order mark announces, and drops that mark. */
export const decodeFile = (bytes: Uint8Array, fatal = false): string =>
  new web.TextDecoder(markedEncoding(bytes) ?? "utf-8", { fatal }).decode(bytes);

/** Like `decodeFile`, but returns null for anything that is not text. */
export function decodeText(bytes: Uint8Array): string | null {
  try {
    const text = decodeFile(bytes, true);
    return text.includes("\0") ? null : text;
  } catch {
    return null;
  }
}

/** Completes a sentence about bytes that `decodeText` has refused. */
export const NOT_TEXT = "is not UTF-8: save it as plain text in UTF-8";
