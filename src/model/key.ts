/**
 * Keys are bytes. In memory each byte is one character, so that JavaScript's own comparison orders
 * keys by their bytes, and an ASCII key is the same string as its text.
 */
import type { Key } from "./types";

const NOT_ASCII = /[^\0-\x7f]/;
const NOT_A_BYTE = /[^\0-\xff]/;
const encoder = new TextEncoder();
/** A byte order mark is a character like any other. */
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** The key whose UTF-8 is `text`, which must be well-formed. */
export const keyOfText = (text: string): Key =>
  (NOT_ASCII.test(text) ? keyOfBytes(encoder.encode(text)) : text) as Key;

export function keyOfBytes(bytes: Uint8Array): Key {
  let key = "";
  for (let at = 0; at < bytes.length; at++) key += String.fromCharCode(bytes[at] ?? 0);
  return key as Key;
}

export const bytesOfKey = (key: Key): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(key, (character) => character.charCodeAt(0));

/** The text that the key's bytes are as UTF-8; null where they are none. */
export function textOfKey(key: Key): string | null {
  if (!NOT_ASCII.test(key)) return key;
  try {
    return decoder.decode(bytesOfKey(key));
  } catch {
    return null;
  }
}

/** Whether every character stands for a byte. */
export const isKey = (text: string): text is Key => !NOT_A_BYTE.test(text);

/** The first key behind all that begin with `prefix`; empty where there is none. */
export function endOfPrefix(prefix: Key): Key {
  for (let length = prefix.length; length > 0; length--) {
    const last = prefix.charCodeAt(length - 1);
    if (last < 0xff) return (prefix.slice(0, length - 1) + String.fromCharCode(last + 1)) as Key;
  }
  return "" as Key;
}
