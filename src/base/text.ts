/** Turns the bytes of a file or a body into text. */
import { web } from "./web-globals";

export type Encoding = "utf-8" | "utf-16le" | "utf-16be";

/** Returns the UTF-16 that a byte order mark announces, or null. */
export function markedEncoding(bytes: Uint8Array): Encoding | null {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return "utf-16le";
  return bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : null;
}

const fileEncoding = (bytes: Uint8Array): Encoding => markedEncoding(bytes) ?? "utf-8";

/** JSON starts with an ASCII character, so its UTF-16 needs no mark (RFC 4627, section 3). */
export const jsonEncoding = (bytes: Uint8Array): Encoding =>
  bytes[0] === 0 ? "utf-16be" : bytes[1] === 0 ? "utf-16le" : fileEncoding(bytes);

/** Drops a byte order mark, and replaces malformed bytes with U+FFFD. */
export const decodeFile = (bytes: Uint8Array): string =>
  new web.TextDecoder(fileEncoding(bytes)).decode(bytes);

const utf8 = new web.TextDecoder("utf-8", { fatal: true });

/** Drops a byte order mark. Returns null if the bytes are malformed or contain a NUL. */
export function decodeText(bytes: Uint8Array, encoding = fileEncoding(bytes)): string | null {
  const text = decodeStrictly(bytes, encoding);
  return text?.includes("\0") ? null : text;
}

/** Drops a byte order mark. Returns null if the bytes are malformed. */
export function decodeStrictly(bytes: Uint8Array, encoding: Encoding = "utf-8"): string | null {
  try {
    // Each line of a batch is decoded by itself, so the usual decoder is shared.
    const decoder = encoding === "utf-8" ? utf8 : new web.TextDecoder(encoding, { fatal: true });
    return decoder.decode(bytes);
  } catch {
    return null;
  }
}

/** Completes a sentence about bytes that `decodeText` has refused. */
export const NOT_TEXT = "is not UTF-8: save it as plain text in UTF-8";
