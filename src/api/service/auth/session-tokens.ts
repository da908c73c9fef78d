/**
 * The session tokens that etcd clients get for a password.
 *
 * A token is an account ID and an expiry time, signed by the node that checked the password. Each
 * node generates a key pair at startup and announces the public key in its handshake. Every member
 * can therefore verify a token, signing in writes nothing to the log, and a backup cannot be used
 * to forge one. Changing a password assigns a new account ID, which invalidates the old tokens.
 */
import type { Cryptography } from "../../../base/cryptography";
import { type AccountId, accountId } from "../../../model/types";

/** How long a token is valid after it was issued, or last used on a node. The same as in etcd. */
export const SESSION_TTL_MS = 5 * 60_000;
const SESSIONS_MAX = 10_000;

const PREFIX = "balsa_session.";
const TOKEN_FORMAT = /^(balsa_session\.([1-9]\d{0,14})\.(\d{1,15}))\.([\w-]{86})$/;

export const isSessionToken = (token: string): boolean => token.startsWith(PREFIX);

export interface Session {
  readonly id: AccountId;
  /** In milliseconds since the epoch. */
  readonly expiresMs: number;
}

export function issueSession(cryptography: Cryptography, { expiresMs, id }: Session): string {
  const claim = `${PREFIX}${id}.${Math.floor(expiresMs)}`;
  return `${claim}.${cryptography.sign(claim)}`;
}

/** Returns null unless this node or a peer signed `token`. Does not check the expiry. */
export function readSession(
  cryptography: Cryptography,
  token: string,
  peerKeys: readonly (string | null)[],
): Session | null {
  const [, claim, id, expiresMs, signature] = TOKEN_FORMAT.exec(token) ?? [];
  if (claim === undefined || signature === undefined) return null;
  const isSigned = [cryptography.publicKey, ...peerKeys].some(
    (key) => key !== null && cryptography.verify(key, claim, signature),
  );
  return isSigned ? { id: accountId(Number(id)), expiresMs: Number(expiresMs) } : null;
}

/** The tokens that this node has accepted. Each use extends a token on this node, as in etcd. */
export class ActiveSessions {
  readonly #sessions = new Map<string, { readonly id: AccountId; expiresMs: number }>();

  constructor(private readonly wallMs: () => number) {}

  add(token: string, id: AccountId): void {
    if (this.#sessions.size >= SESSIONS_MAX) this.#evict();
    this.#sessions.set(token, { id, expiresMs: this.wallMs() + SESSION_TTL_MS });
  }

  /** Extends an unexpired token and returns its account ID. */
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
