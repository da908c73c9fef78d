/**
 * `balsa/keyv`: a storage adapter for Keyv 5 and 6. See `docs/drivers.md`.
 *
 * Keyv 5 assigns `namespace`, and starts each key with `NAMESPACE:` unless `useKeyPrefix` is off.
 * Keyv 6 wraps the store in its bridge, which assigns nothing, starts each key with `NAMESPACE::`
 * and passes relative TTLs.
 */
import type { Client } from "../client/index";
import { connect, type DriverOptions, toTtlMs } from "./connection";

export interface KeyvBalsaOptions extends DriverOptions {
  /** Makes a failed `getMany` reject under Keyv 5, whose own `throwOnErrors` does not cover it. */
  readonly throwOnErrors?: boolean | undefined;
}

/** What Keyv stores. The types of Keyv 5 and 6 have different names for it. */
type StoredEntry<Value> = Value | { value?: Value; expires?: number | undefined } | undefined;

interface NewEntry {
  readonly key: string;
  readonly value: string;
  readonly ttl?: number | undefined;
}

/**
 * Stores Keyv's entries under a prefix, by default `keyv/`. Their TTLs become those of the keys.
 *
 * @example
 * const cache = new Keyv({ store: new KeyvBalsa({ client }), namespace: "users" });
 */
export class KeyvBalsa {
  /** Keyv 5 offers `iterator` only for the dialects that it knows. */
  readonly opts = { dialect: "etcd" };
  /** Set by Keyv 5. */
  declare namespace?: string | undefined;
  readonly client: Client;
  readonly prefix: string;
  /** @internal */
  private readonly throwsOnErrors: boolean;
  /** @internal */
  private readonly errorListeners = new Set<(error: unknown) => void>();
  /** @internal The namespaces that this store had when another Keyv instance started to use it. */
  private readonly earlierNamespaces = new Set<string>();

  constructor({ throwOnErrors = false, ...options }: KeyvBalsaOptions = {}) {
    const { client, prefix } = connect(options, "keyv/");
    this.client = client;
    this.prefix = prefix;
    this.throwsOnErrors = throwOnErrors;
  }

  /** Keyv subscribes to `error`. The store emits it for failed reads, which Keyv 5 would hide. */
  on(event?: string, listener?: (error: unknown) => void): this {
    if (this.namespace) this.earlierNamespaces.add(this.namespace);
    if (event === "error" && listener !== undefined) this.errorListeners.add(listener);
    return this;
  }

  async get<Value>(key: string): Promise<StoredEntry<Value>> {
    try {
      return (await this.client.get<StoredEntry<Value>>(this.toStoredKey(key)))?.value;
    } catch (error) {
      this.emitReadError(error);
      throw error;
    }
  }

  async getMany<Value>(keys: string[]): Promise<StoredEntry<Value>[]> {
    try {
      const stored = keys.map((key) => this.toStoredKey(key));
      return (await this.client.getMany<StoredEntry<Value>>(stored)).map((item) => item?.value);
    } catch (error) {
      this.emitReadError(error);
      if (this.throwsOnErrors || !this.isKeyv5) throw error;
      return keys.map(() => undefined);
    }
  }

  async set(key: string, value: string, ttl?: number): Promise<void> {
    if (ttl !== undefined && ttl < 0) await this.delete(key);
    else await this.client.set(this.toStoredKey(key), value, { ttlMs: toTtlMs(ttl) });
  }

  async delete(key: string): Promise<boolean> {
    return (await this.client.delete(this.toStoredKey(key))).deleted;
  }

  /** @internal Otherwise Keyv 6 awaits each write in turn. With it, Keyv 5 skips its hooks. */
  get setMany(): ((entries: NewEntry[]) => Promise<unknown>) | undefined {
    if (this.isKeyv5) return undefined;
    return (entries) =>
      Promise.all(entries.map(({ key, ttl, value }) => this.set(key, value, ttl)));
  }

  /** @internal Only for Keyv 6, like `setMany`. Keyv 5 expects one result for all keys. */
  get deleteMany(): ((keys: string[]) => Promise<boolean[]>) | undefined {
    if (this.isKeyv5) return undefined;
    return (keys) => Promise.all(keys.map((key) => this.delete(key)));
  }

  /** Deletes the entries of the namespace, or all entries if there is none. */
  async clear(): Promise<void> {
    await this.client.deletePrefix(this.prefix + this.ownKeyStart());
  }

  async *iterator<Value>(namespace?: string): AsyncGenerator<(string | Awaited<Value>)[], void> {
    // Keyv's test suite iterates over a shared store, and expects the namespace assigned last.
    const own = this.namespace ? `${this.namespace}:` : "";
    const prefix = this.prefix + (namespace ? `${namespace}:` : own);
    for await (const { key, value } of this.client.list<Awaited<Value>>({ prefix })) {
      const name = key.slice(this.prefix.length);
      yield [name.startsWith(own + own) ? name.slice(2 * own.length) : name, value];
    }
  }

  /** @internal */
  private get isKeyv5(): boolean {
    return "namespace" in this;
  }

  /**
   * @internal With `useKeyPrefix: false`, a key lacks its namespace. The store then adds it twice,
   * so that `iterator` can tell which keys Keyv expects without it.
   */
  private toStoredKey(key: string): string {
    const isIn = (namespace: string) => key.startsWith(`${namespace}:`);
    if (!this.namespace || isIn(this.namespace) || [...this.earlierNamespaces].some(isIn)) {
      return this.prefix + key;
    }
    return this.prefix + this.ownKeyStart().repeat(2) + key;
  }

  /** @internal Throws if the store cannot know which namespace a call is for. */
  private ownKeyStart(): string {
    const { namespace } = this;
    if (!namespace) return "";
    const other = [...this.earlierNamespaces].find((earlier) => earlier !== namespace);
    if (other === undefined) return `${namespace}:`;
    throw new TypeError(
      `the namespaces ${other} and ${namespace} share one KeyvBalsa: create one for each`,
    );
  }

  /** @internal Keyv 6 emits what a call throws. */
  private emitReadError(error: unknown): void {
    if (this.isKeyv5) for (const listener of this.errorListeners) listener(error);
  }
}

export default KeyvBalsa;
