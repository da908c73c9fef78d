/**
 * Finds the entries that earlier releases of the Keyv adapter stored under other keys.
 *
 * With `useKeyPrefix: false`, the entry `a` of the namespace `ns` is at `keyv/ns:ns:a`. Up to 0.3.0
 * it was at `keyv/a`, its *legacy key*. Reads fall back to that key, and writes delete it.
 *
 * But the legacy key of `users:1` is also the current key of `1` in the namespace `users`. So each
 * store records which keys it uses (`exclude…`), and `find` never returns those of another store.
 */
import type { Client } from "../index";

/** The start of a key that was stored with `useKeyPrefix: false` since then. */
const DOUBLED_NAMESPACE = /^([^:]+):\1:/;

/** For each client, the starts of the keys that its stores have used as they got them. */
const ownedStarts = new WeakMap<Client, Set<string>>();

const firstSegment = (text: string): string => `${text.split(":", 1)[0]}:`;

export class LegacyKeys {
  private readonly owned: Set<string>;

  constructor(
    client: Client,
    private readonly prefix: string,
  ) {
    this.owned = ownedStarts.get(client) ?? new Set();
    ownedStarts.set(client, this.owned);
  }

  /** Records that a store uses the namespace with which `key` starts. */
  excludeNamespaceOf(key: string): void {
    this.owned.add(this.prefix + firstSegment(key));
  }

  /** Records that a store without a namespace uses the whole prefix. */
  excludeAll(): void {
    this.owned.add(this.prefix);
  }

  /** Records that a store with `useKeyPrefix: false` puts `doubled` before its keys. */
  excludeDoubled(doubled: string): void {
    this.owned.add(this.prefix + doubled);
  }

  /** Like `find`, for a key that starts with its namespace twice, which 0.4.0 stored unchanged. */
  findDoubled(key: string, doubled: string): string | null {
    const isTaken = this.owned.has(this.prefix + doubled) || key.startsWith(doubled + doubled);
    return isTaken ? null : this.prefix + key;
  }

  /** Returns the legacy key of an entry, or null if it is known to belong to another store. */
  find(key: string): string | null {
    const { owned, prefix } = this;
    const isInNamespace = key.includes(":") && owned.has(prefix + firstSegment(key));
    return owned.has(prefix) || isInNamespace || DOUBLED_NAMESPACE.test(key) ? null : prefix + key;
  }
}
