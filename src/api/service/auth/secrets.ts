/** The formats of tokens and logins. Only hashes of secrets are stored. */
import { fromAnyBase64, readUtf8, toBase64, toBase64Url, utf8Bytes } from "../../../base/bytes";
import type { Cryptography } from "../../../base/cryptography";
import { sha256 } from "../../../base/sha256";
import type { Account } from "../../../model/account";
import type { Login } from "../../../model/service-request";

/** Distinguishes a token from a login, and makes a leaked one easy to recognize. */
const TOKEN_PREFIX = "balsa_";

export const makeToken = (cryptography: Cryptography): string =>
  TOKEN_PREFIX + toBase64Url(cryptography.randomBytes(32));

export const isSecretToken = (token: string): boolean => token.startsWith(TOKEN_PREFIX);

/** A token has 256 random bits, so a fast hash is enough. */
export const hashToken = (token: string): string => sha256(token);

/** Encodes a name and password as in Basic authentication (RFC 7617). */
export const encodeLogin = ({ name, password }: Login): string =>
  toBase64(utf8Bytes(`${name}:${password}`));

/** Splits the result of `encodeLogin` at its first colon. Returns null for any other token. */
export function readLogin(token: string | null | undefined): Login | null {
  const bytes = !token || isSecretToken(token) ? null : fromAnyBase64(token);
  const text = bytes === null ? "" : readUtf8(bytes, 0, bytes.length);
  const colon = text.indexOf(":");
  return colon < 0 ? null : { name: text.slice(0, colon), password: text.slice(colon + 1) };
}

/**
 * Both a name and a password can contain colons, so `a:b:c` can be a login of `a:b` or of `a`.
 * Returns one login for each account that matches, longest name first, or else `login` itself.
 */
export function findLogins(login: Login, accounts: readonly Account[]): readonly Login[] {
  if (!login.password.includes(":")) return [login];
  const text = `${login.name}:${login.password}`;
  const logins = accounts
    .filter(({ authMethod }) => authMethod.kind === "password")
    .filter(({ name }) => text[name.length] === ":" && text.startsWith(name))
    .map(({ name }) => ({ name, password: text.slice(name.length + 1) }));
  return logins.length === 0 ? [login] : logins.sort((a, b) => b.name.length - a.name.length);
}
