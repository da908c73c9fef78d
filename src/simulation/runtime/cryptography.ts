/** Seeded, fast and insecure stand-ins for randomness, password hashing and signatures. */
import type { Cryptography } from "../../base/cryptography";
import { sha256 } from "../../base/sha256";
import { drawRandom, seedRandom } from "../../machines/random";

/** Every process of a simulation needs its own `seed`, or two would generate the same IDs. */
export function seededCryptography(seed: string): Cryptography {
  let state = seedRandom(seed);
  const randomByte = () => {
    const [value, next] = drawRandom(state);
    state = next;
    return Math.floor(value * 256);
  };
  const computeSignature = (key: string, text: string) => sha256(`${key}:${text}`).repeat(2);
  const publicKey = sha256(seed);
  return {
    randomBytes: (length) => Uint8Array.from({ length }, randomByte),
    hashPassword: async (password) => sha256(password),
    verifyPassword: async (password, hash) => sha256(password) === hash,
    publicKey,
    sign: (text) => computeSignature(publicKey, text),
    verify: (key, text, signature) => computeSignature(key, text) === signature,
  };
}
