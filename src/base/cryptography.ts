/** Randomness, password hashing and signatures: real in production, seeded in the simulator. */
export interface Cryptography {
  randomBytes(length: number): Uint8Array;
  /** The default is Argon2id. It is also used for a password that is too long for bcrypt. */
  hashPassword(password: string, scheme?: "argon2id" | "bcrypt"): Promise<string>;
  verifyPassword(password: string, hash: string): Promise<boolean>;
  /** Verifies this process's signatures. The node announces it to its peers. */
  readonly publicKey: string;
  /** Returns 64 bytes as base64url. The private key exists only in this process's memory. */
  sign(text: string): string;
  /** Returns false for a key in an unknown format. */
  verify(publicKey: string, text: string, signature: string): boolean;
}
