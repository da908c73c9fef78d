/** SHA-256 and its HMAC: Bun's native implementation where it exists, else one in JavaScript. */
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 as nobleSha256 } from "@noble/hashes/sha2.js";
import { toBase64Url, utf8Bytes } from "./bytes";

/** Both functions hash the UTF-8 of `text` and return the digest as base64url. */
export interface Hashes {
  readonly sha256: (text: string) => string;
  readonly hmacSha256: (key: Uint8Array, text: string) => string;
}

export const portable: Hashes = {
  sha256: (text) => toBase64Url(nobleSha256(utf8Bytes(text))),
  hmacSha256: (key, text) => toBase64Url(hmac(nobleSha256, key, utf8Bytes(text))),
};

const native: Hashes = {
  sha256: (text) => Bun.CryptoHasher.hash("sha256", text, "base64url"),
  hmacSha256: (key, text) => new Bun.CryptoHasher("sha256", key).update(text).digest("base64url"),
};

export const { hmacSha256, sha256 } = typeof Bun === "undefined" ? portable : native;
