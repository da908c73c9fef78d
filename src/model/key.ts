/**
 * Keys are byte strings. In memory each byte is one character, so JavaScript's string comparison
 * sorts keys in byte order, and an ASCII key equals its text.
 */

import { readLatin1 } from "../base/bytes";
import { web } from "../base/web-globals";
import type { Key } from "./types";

const NOT_ASCII = /[^\0-\x7f]/;
const encoder = new web.TextEncoder();
/** `ignoreBOM` preserves a leading byte order mark. */
const decoder = new web.TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Encodes well-formed text as a UTF-8 key. */
export const textToKey = (text: string): Key =>
  (NOT_ASCII.test(text) ? bytesToKey(encoder.encode(text)) : text) as Key;

export const bytesToKey = (bytes: Uint8Array): Key => readLatin1(bytes) as Key;

export function keyToBytes(key: Key): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(key.length);
  for (let at = 0; at < key.length; at++) bytes[at] = key.charCodeAt(at);
  return bytes;
}

/** Decodes a key as UTF-8. Returns null if it is not valid UTF-8. */
export function textOfKey(key: Key): string | null {
  if (!NOT_ASCII.test(key)) return key;
  try {
    return decoder.decode(keyToBytes(key));
  } catch {
    return null;
  }
}

/** Returns the exclusive upper bound of the keys with `prefix`, or "" if there is none. */
export function endOfPrefix(prefix: Key): Key {
  for (let length = prefix.length; length > 0; length--) {
    const last = prefix.charCodeAt(length - 1);
    if (last < 0xff) return (prefix.slice(0, length - 1) + String.fromCharCode(last + 1)) as Key;
  }
  return "" as Key;
}
