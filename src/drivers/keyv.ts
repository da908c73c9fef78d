/** `balsa/keyv`: a storage adapter for Keyv 5. See `docs/drivers.md`. */
import type { KeyvStoreAdapter, StoredData } from "keyv";
import type { Client } from "../client/index";
import { connect, type DriverOptions } from "./connection";

export interface KeyvBalsaOptions extends DriverOptions {}

/**
 * Stores Keyv's entries under a prefix, by default `keyv/`. Their TTLs become those of the keys.
 *
 * @example
 * const cache = new Keyv({ store: new KeyvBalsa({ client }), namespace: "users" });
 */
export class KeyvBalsa implements KeyvStoreAdapter {
  /** Keyv offers `iterator` only for the dialects that it knows. */
  readonly opts = { dialect: "etcd" };
  /** Set by Keyv, which also puts it at the start of each key. */
  namespace?: string | undefined;
  readonly client: Client;
  readonly prefix: string;

  constructor(options: KeyvBalsaOptions = {}) {
    const { client, prefix } = connect(options, "keyv/");
    this.client = client;
    this.prefix = prefix;
  }

  /** The store emits no events. Keyv reports the errors that its calls throw. */
  on(): this {
    return this;
  }

  async get<Value>(key: string): Promise<StoredData<Value> | undefined> {
    return (await this.client.get<StoredData<Value>>(this.prefix + key))?.value;
  }

  async set(key: string, value: string, ttl?: number): Promise<void> {
    if (ttl !== undefined && ttl < 0) await this.delete(key);
    else {
      const ttlMs = ttl && Number.isFinite(ttl) ? Math.ceil(ttl) : undefined;
      await this.client.set(this.prefix + key, value, { ttlMs });
    }
  }

  async delete(key: string): Promise<boolean> {
    return (await this.client.delete(this.prefix + key)).deleted;
  }

  /** Deletes the entries of the namespace, or all entries if there is none. */
  async clear(): Promise<void> {
    await this.client.deletePrefix(this.prefixOf(this.namespace));
  }

  async *iterator<Value>(namespace?: string): AsyncGenerator<(string | Awaited<Value>)[], void> {
    const items = this.client.list<Awaited<Value>>({ prefix: this.prefixOf(namespace) });
    for await (const { key, value } of items) yield [key.slice(this.prefix.length), value];
  }

  /** @internal */
  private prefixOf(namespace: string | undefined): string {
    return namespace ? `${this.prefix}${namespace}:` : this.prefix;
  }
}

export default KeyvBalsa;
