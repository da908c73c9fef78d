/** Tokens and passwords: made and hashed. Only their hashes are stored. */
import { createHash, randomBytes } from "node:crypto";

/** Tells a token from a login, and a reader of logs what has leaked. */
const TOKEN_START = "balsa_";

export const makeToken = (): string => TOKEN_START + randomBytes(32).toString("base64url");

export const isSecretToken = (token: string): boolean => token.startsWith(TOKEN_START);

/** A token has 256 random bits, so a fast hash is enough. */
export const hashOfToken = (token: string): string =>
  createHash("sha256").update(token).digest("base64url");

/** Slow, because people choose passwords. Source: OWASP's least settings for Argon2id. */
const PASSWORD_HASH = { algorithm: "argon2id", memoryCost: 19_456, timeCost: 2 } as const;

export const hashOfPassword = (password: string): Promise<string> =>
  Bun.password.hash(password, PASSWORD_HASH);

export interface Login {
  readonly name: string;
  readonly password: string;
}

/** The text of a login. Source: RFC 7617. */
export const loginOf = ({ name, password }: Login): string =>
  Buffer.from(`${name}:${password}`).toString("base64");

/** Name and password in the text of a login; null where it is none. */
export function readLogin(token: string | null | undefined): Login | null {
  if (!token || isSecretToken(token)) return null;
  const text = Buffer.from(token, "base64").toString();
  const colon = text.indexOf(":");
  return colon < 0 ? null : { name: text.slice(0, colon), password: text.slice(colon + 1) };
}
