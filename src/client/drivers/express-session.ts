/**
 * `balsa/express-session`: a session store for express-session. See
 * `docs/applications/sessions.md`.
 */
import { type SessionData, Store } from "express-session";
import type { Client } from "../index";
import { connect, type DriverOptions, toTtlMs } from "./connection";

export interface BalsaStoreOptions extends DriverOptions {
  /** The TTL of a session whose cookie has no expiry time. Default: one day. */
  readonly ttlMs?: number | undefined;
}

type Callback<Result> = (error: unknown, result?: Result) => void;

const TTL_MS_DEFAULT = 86_400_000;
/** A key outlives its cookie by the latency of the write, even if it was never touched. */
const EXPIRY_TOLERANCE_MS = 1_000;

/**
 * Stores sessions under a prefix, by default `sessions/`. A session expires with its cookie, and a
 * request that is still running cannot bring it back after it has been destroyed.
 *
 * @example
 * app.use(session({ store: new BalsaStore({ client }), secret, resave: false }));
 */
export class BalsaStore extends Store {
  readonly client: Client;
  readonly prefix: string;
  /** @internal */
  private readonly ttlMs: number;
  /** @internal The session objects that are known to have been stored, with their IDs. */
  private readonly storedIds = new WeakMap<object, string>();

  constructor({ ttlMs = TTL_MS_DEFAULT, ...options }: BalsaStoreOptions = {}) {
    super();
    if ("ttl" in options) {
      throw new TypeError('BalsaStore has no option "ttl"; use ttlMs, in milliseconds');
    }
    if (!Number.isFinite(ttlMs) || ttlMs <= 0) {
      const given = typeof ttlMs === "string" ? `the string "${ttlMs}"` : ttlMs;
      throw new TypeError(`ttlMs must be a positive number of milliseconds, not ${given}`);
    }
    const { client, prefix } = connect(options, "sessions/");
    this.client = client;
    this.prefix = prefix;
    this.ttlMs = ttlMs;
  }

  override get(id: string, callback: Callback<SessionData | null>): void {
    settle(callback, async () => {
      const item = await this.client.get<SessionData>(this.prefix + id);
      return item === null ? null : this.toSession(item);
    });
  }

  /** Creates a new session. A session that was loaded is only written if it still exists. */
  override set(id: string, session: SessionData, callback?: Callback<void>): void {
    settle(callback, async () => {
      const key = this.prefix + id;
      const ttlMs = this.ttlMsOf(session);
      const value = toStorable(session);
      if (ttlMs === undefined) await this.client.delete(key);
      else if (this.storedIds.get(session) === id) {
        await this.client.txn({ if: [{ key, exists: true }], then: [{ set: key, value, ttlMs }] });
      } else {
        await this.client.set(key, value, { ttlMs });
        // A request may save its new session again after another request has destroyed it.
        if ("req" in session) this.storedIds.set(session, id);
      }
    });
  }

  /** Renews the TTL. It neither changes the data nor creates a session. */
  override touch(id: string, session: SessionData, callback?: Callback<void>): void {
    settle(callback, async () => {
      const ttlMs = this.ttlMsOf(session);
      if (ttlMs === undefined) await this.client.delete(this.prefix + id);
      else await this.client.touch(this.prefix + id, { ttlMs });
    });
  }

  override destroy(id: string, callback?: Callback<void>): void {
    settle(callback, async () => void (await this.client.delete(this.prefix + id)));
  }

  /** Returns all sessions by their IDs. */
  override all(callback: Callback<Record<string, SessionData>>): void {
    settle(callback, async () => {
      const sessions: [string, SessionData][] = [];
      for await (const item of this.client.list<SessionData>({ prefix: this.prefix })) {
        sessions.push([item.key.slice(this.prefix.length), this.toSession(item)]);
      }
      return Object.fromEntries(sessions);
    });
  }

  override length(callback: Callback<number>): void {
    settle(callback, () => this.client.count(this.prefix));
  }

  override clear(callback?: Callback<void>): void {
    settle(callback, async () => void (await this.client.deletePrefix(this.prefix)));
  }

  /** @internal express-session copies the result of `get` into the object that it later saves. */
  override createSession(
    ...[request, data]: Parameters<Store["createSession"]>
  ): ReturnType<Store["createSession"]> {
    const session = super.createSession(request, data);
    const id = this.storedIds.get(data);
    if (id !== undefined) this.storedIds.set(session, id);
    return session;
  }

  /** @internal */
  private toSession(item: {
    key: string;
    value: SessionData;
    expires_in_ms?: number;
  }): SessionData {
    const { expires_in_ms: remainingMs = 0, key, value: session } = item;
    this.storedIds.set(session, key.slice(this.prefix.length));
    // `touch` leaves the stored expiry time behind. Saving with that time would end the session.
    if (remainingMs > (remainingMsOf(session) ?? Infinity) + EXPIRY_TOLERANCE_MS) {
      Object.assign(session.cookie, { expires: new Date(Date.now() + remainingMs).toISOString() });
    }
    return session;
  }

  /** @internal Returns undefined if the cookie has expired. Throws if its expiry is invalid. */
  private ttlMsOf(session: SessionData): number | undefined {
    const remainingMs = remainingMsOf(session);
    if (remainingMs === null && session.cookie?.expires) {
      throw new TypeError("the cookie's expiry time is invalid; check its maxAge and expires");
    }
    return toTtlMs(Math.max(0, remainingMs ?? this.ttlMs));
  }
}

export default BalsaStore;

/**
 * Like other stores, this drops what JSON cannot represent. It also replaces unpaired surrogates,
 * as UTF-8 encoders do: otherwise a name that was cut inside an emoji would lose the whole session.
 */
function toStorable(session: SessionData): object {
  // `JSON.stringify` escapes only the surrogates that are unpaired.
  const json = JSON.stringify(session).replace(/\\(?:\\|ud[89a-f]..)/g, (sequence) =>
    sequence === "\\\\" ? sequence : "\ufffd",
  );
  return JSON.parse(json);
}

/** Returns the time until the cookie expires, or null if it has no valid expiry time. */
function remainingMsOf({ cookie }: SessionData): number | null {
  const expiresAtMs = cookie?.expires ? new Date(cookie.expires).getTime() : Number.NaN;
  return Number.isNaN(expiresAtMs) ? null : expiresAtMs - Date.now();
}

/** Calls back exactly once. Without a callback, a failure such as that of a logout is logged. */
function settle<Result>(callback: Callback<Result> | undefined, work: () => Promise<Result>): void {
  work().then(
    (result) => callback?.(null, result),
    (error: unknown) => (callback ?? console.error)(error),
  );
}
