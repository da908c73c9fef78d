/** The real cryptography: Argon2id for passwords and Ed25519 for signatures. */
import { createPublicKey, generateKeyPairSync, randomBytes, sign, verify } from "node:crypto";
import type { Cryptography } from "../base/cryptography";

/** Source: OWASP's minimum settings for Argon2id. */
const PASSWORD_HASH = { algorithm: "argon2id", memoryCost: 19_456, timeCost: 2 } as const;

/** Generates a new key pair. */
export function createCryptography(): Cryptography {
  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  return {
    randomBytes: (length) => randomBytes(length),
    hashPassword: (password) => Bun.password.hash(password, PASSWORD_HASH),
    verifyPassword: (password, hash) => Bun.password.verify(password, hash),
    publicKey: publicKey.export({ format: "der", type: "spki" }).toString("base64"),
    sign: (text) => sign(null, Buffer.from(text), privateKey).toString("base64url"),
    verify: isSignedBy,
  };
}

function isSignedBy(publicKey: string, text: string, signature: string): boolean {
  try {
    const der = Buffer.from(publicKey, "base64");
    const key = createPublicKey({ key: der, format: "der", type: "spki" });
    return verify(null, Buffer.from(text), key, Buffer.from(signature, "base64url"));
  } catch {
    // A peer's key in an unknown format must not invalidate the tokens of other peers.
    return false;
  }
}
