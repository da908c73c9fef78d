/** SHA-256 and its HMAC: Bun's native implementation where it exists, else one in JavaScript. */
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 as nobleSha256 } from "@noble/hashes/sha2.js";
import { bun } from "./bun";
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

const Hasher = bun?.CryptoHasher;

export const { hmacSha256, sha256 }: Hashes =
  Hasher === undefined
    ? portable
    : {
        sha256: (text) => Hasher.hash("sha256", text, "base64url"),
        hmacSha256: (key, text) => new Hasher("sha256", key).update(text).digest("base64url"),
      };

export interface Sha256Stream {
  update(bytes: Uint8Array): void;
  digest(): Uint8Array;
}

/** Hashes bytes that arrive in chunks. */
export const createSha256 = (): Sha256Stream =>
  Hasher === undefined ? nobleSha256.create() : new Hasher("sha256");
