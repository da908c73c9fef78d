/**
 * The tokens that etcd clients get for a password.
 *
 * A token is the password and an expiry time, encrypted with a key that is derived from the
 * account's salted password hash. Every node has that hash, so every node can open the token, and
 * signing in writes nothing to the log. A new password or a removed account takes the key away. The
 * hash is also in backups, so it must not be enough to make a token: that is why the token carries
 * the password, which the node checks like any other.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from "node:crypto";
import type { AccessTable, Account } from "../access";
import { type AccountId, accountId } from "../types";

/** How long a token is valid after it was issued, or last used on a node. The same as in etcd. */
export const SESSION_TTL_MS = 5 * 60_000;
const SESSIONS_MAX = 10_000;

const PREFIX = "balsa_session.";
const FORM = /^balsa_session\.([1-9]\d{0,14})\.([\w-]+)$/;
const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** The content is padded to a multiple of this, to hide the length of the password. */
const PADDING_BYTES = 96;

export const isSessionToken = (token: string): boolean => token.startsWith(PREFIX);

export interface SessionContent {
  readonly password: string;
  /** **Units**: ms since the epoch. */
  readonly expiresMs: number;
}

const keyOf = (passwordHash: string): Buffer =>
  createHmac("sha256", passwordHash).update(PREFIX).digest();

export function sealSession(id: AccountId, passwordHash: string, content: SessionContent): string {
  const text = JSON.stringify([content.expiresMs, content.password]);
  const padded = Buffer.alloc(
    Math.ceil(Buffer.byteLength(text) / PADDING_BYTES) * PADDING_BYTES,
    " ",
  );
  padded.write(text);
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, keyOf(passwordHash), nonce);
  const sealed = Buffer.concat([nonce, cipher.update(padded), cipher.final(), cipher.getAuthTag()]);
  return `${PREFIX}${id}.${sealed.toString("base64url")}`;
}

/** Returns null unless the token was sealed for the current password of an account in `access`. */
export function openSession(
  token: string,
  access: AccessTable,
): (SessionContent & { readonly account: Account }) | null {
  const [, id, encoded = ""] = FORM.exec(token) ?? [];
  const account = id === undefined ? undefined : access.get(accountId(Number(id)));
  if (account?.proof.kind !== "password") return null;
  const sealed = Buffer.from(encoded, "base64url");
  try {
    const nonce = sealed.subarray(0, NONCE_BYTES);
    const key = keyOf(account.proof.hash);
    const decipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
    const padded = [decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()];
    const [expiresMs, password]: unknown[] = JSON.parse(Buffer.concat(padded).toString());
    const isWellFormed = typeof expiresMs === "number" && typeof password === "string";
    return isWellFormed ? { account, expiresMs, password } : null;
  } catch {
    // The token is truncated, altered, or from another cluster.
    return null;
  }
}

/** The tokens that this node has accepted. Each use extends a token on this node, as in etcd. */
export class ActiveSessions {
  readonly #sessions = new Map<string, { readonly id: AccountId; expiresMs: number }>();

  constructor(private readonly wallMs: () => number) {}

  add(token: string, id: AccountId): void {
    if (this.#sessions.size >= SESSIONS_MAX) this.#evict();
    this.#sessions.set(token, { id, expiresMs: this.wallMs() + SESSION_TTL_MS });
  }

  /** The account of an unexpired token. */
  use(token: string): AccountId | undefined {
    const session = this.#sessions.get(token);
    const nowMs = this.wallMs();
    if (session === undefined || session.expiresMs <= nowMs) return undefined;
    session.expiresMs = nowMs + SESSION_TTL_MS;
    return session.id;
  }

  /** Drops the half that has been idle for longest. At worst, their clients sign in again. */
  #evict(): void {
    const byExpiry = [...this.#sessions].sort(([, a], [, b]) => a.expiresMs - b.expiresMs);
    for (const [token] of byExpiry.slice(0, SESSIONS_MAX / 2)) this.#sessions.delete(token);
  }
}
