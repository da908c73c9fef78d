/** Password hashes. Balsa uses Argon2id, and bcrypt for the users of etcd, which has no other. */

export type PasswordScheme = "argon2id" | "bcrypt";

/** Each step doubles the time of a check. At this cost it takes about a second; etcd uses 10. */
export const BCRYPT_COST_MAX = 14;
const BCRYPT_COST_MIN = 4;
/** bcrypt ignores the rest of a longer password. */
export const BCRYPT_PASSWORD_BYTES_MAX = 72;

const BCRYPT_FORMAT = /^\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53}$/;

export const isBcrypt = (hash: string): boolean => BCRYPT_FORMAT.test(hash);

/** Returns why a hash from etcd cannot be used, or null if it can. */
export function checkImportedHash(hash: string): string | null {
  if (!isBcrypt(hash)) return "the password hash is not a bcrypt hash";
  const cost = Number(hash.slice(4, 6));
  if (cost >= BCRYPT_COST_MIN && cost <= BCRYPT_COST_MAX) return null;
  return `the bcrypt cost is ${cost}, but must be from ${BCRYPT_COST_MIN} to ${BCRYPT_COST_MAX}`;
}
