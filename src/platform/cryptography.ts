/** The real cryptography: Argon2id or bcrypt for passwords, and Ed25519 for signatures. */
import { createPublicKey, generateKeyPairSync, randomBytes, sign, verify } from "node:crypto";
import type { Cryptography } from "../base/cryptography";
import {
  BCRYPT_PASSWORD_BYTES_MAX,
  checkImportedHash,
  isBcrypt,
  type PasswordScheme,
} from "../model/password-hash";

/** Source: OWASP's minimum settings for Argon2id. */
const PASSWORD_HASH = { algorithm: "argon2id", memoryCost: 19_456, timeCost: 2 } as const;
/** Source: etcd's default for `--bcrypt-cost`. */
const BCRYPT_HASH = { algorithm: "bcrypt", cost: 10 } as const;

/** Generates a new key pair. */
export function createCryptography(): Cryptography {
  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  let hashing: Promise<unknown> = Promise.resolve();
  return {
    randomBytes: (length) => randomBytes(length),
    // One at a time, because each takes 19 MiB and a thread of the pool that syncs the log.
    hashPassword(password, scheme) {
      const hashed = hashing.then(() => hashPassword(password, scheme));
      // The caller gets the error; the next hash only waits.
      hashing = hashed.catch(() => {});
      return hashed;
    },
    verifyPassword,
    publicKey: publicKey.export({ format: "der", type: "spki" }).toString("base64"),
    sign: (text) => sign(null, Buffer.from(text), privateKey).toString("base64url"),
    verify: isSignedBy,
  };
}

function hashPassword(password: string, scheme?: PasswordScheme): Promise<string> {
  const isShort = Buffer.byteLength(password) <= BCRYPT_PASSWORD_BYTES_MAX;
  return Bun.password.hash(password, scheme === "bcrypt" && isShort ? BCRYPT_HASH : PASSWORD_HASH);
}

async function verifyPassword(password: string, hash: string): Promise<boolean> {
  if (!isBcrypt(hash)) return Bun.password.verify(password, hash);
  if (checkImportedHash(hash) !== null) return false;
  // etcd truncates a long password, whereas Bun would hash it first.
  return Bun.password.verify(Buffer.from(password).subarray(0, BCRYPT_PASSWORD_BYTES_MAX), hash);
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
