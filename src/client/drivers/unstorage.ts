/** `balsa/unstorage`: a driver for unstorage 1. See `docs/applications/drivers.md`. */
import type { Driver, WatchCallback } from "unstorage";
import { web } from "../../base/web-globals";
import { type Client, isClientError } from "../index";
import { connect, type DriverOptions, toTtlMs } from "./connection";

export interface BalsaDriverOptions extends DriverOptions {
  /** Separates mounts, as with unstorage's other drivers. It follows `prefix` in each key. */
  readonly base?: string | undefined;
  /** Ignored. Nitro passes the whole entry of its configuration, which names the driver. */
  readonly driver?: string | undefined;
  /** The default TTL of an item in seconds, as with unstorage's other drivers. */
  readonly ttl?: number | undefined;
  /** Called when a listener throws, or when a watch fails and stops. Default: logs the error. */
  readonly onWatchError?: ((error: unknown) => void) | undefined;
}

const MS_PER_SECOND = 1_000;

/**
 * Stores unstorage's items under a prefix, by default `unstorage/`.
 *
 * @example
 * const storage = createStorage({ driver: balsaDriver({ client }) });
 * await storage.setItem("sessions:a", { user: "ann" }, { ttl: 1800 });
 */
export function balsaDriver(options: BalsaDriverOptions = {}): Driver<BalsaDriverOptions, Client> {
  const { base, driver: _driver, onWatchError = console.error, ttl: defaultTtl, ...rest } = options;
  const { client, prefix: root } = connect(rest, "unstorage/");
  const prefix = root + toKeyStart(base);
  const { token: _token, key: _key, ...visibleOptions } = options;
  const watches = new Set<AbortController>();
  const read = async (key: string) => (await client.get(prefix + key))?.value ?? null;
  const write = async (key: string, value: unknown, { ttl }: { ttl?: number } = {}) => {
    // A null TTL overrides the default, and makes the item permanent.
    const ttlMs = toTtlMs(ttl === undefined ? defaultTtl : ttl, MS_PER_SECOND);
    const stored = value instanceof ArrayBuffer ? new Uint8Array(value) : value;
    // The client throws `invalid_request` for a raw value that it cannot store.
    await client.set(prefix + key, stored as string | Uint8Array<ArrayBuffer>, { ttlMs });
  };
  return {
    name: "balsa",
    // Programs log their mounts, so the credentials are left out.
    options: visibleOptions,
    flags: { ttl: true },
    getInstance: () => client,
    hasItem: async (key) => (await client.get(prefix + key)) !== null,
    async getItem(key) {
      const value = await read(key);
      return value instanceof Uint8Array ? new web.TextDecoder().decode(value) : value;
    },
    getItemRaw: async (key) => toRaw(await read(key)),
    setItem: write,
    setItemRaw: write,
    removeItem: async (key) => void (await client.delete(prefix + key)),
    async getMeta(key) {
      const item = await client.get(prefix + key);
      if (item === null) return null;
      const { expires_in_ms, mod_revision: revision } = item;
      return {
        revision,
        ...(expires_in_ms !== undefined && { ttl: expires_in_ms / MS_PER_SECOND }),
      };
    },
    async getKeys(base = "") {
      const keys: string[] = [];
      for await (const { key } of client.list({ prefix: prefix + base, keysOnly: true })) {
        keys.push(key.slice(prefix.length));
      }
      return keys;
    },
    clear: async (base = "") => void (await client.deletePrefix(prefix + base)),
    async watch(callback) {
      const watch = new AbortController();
      // `dispose` must also stop a watch that is still starting.
      watches.add(watch);
      const from = await nextRevision(client, prefix).catch((error: unknown) => {
        watches.delete(watch);
        throw error;
      });
      const notify: WatchCallback = async (event, key) => callback(event, key);
      forwardChanges(client, { from, prefix, signal: watch.signal }, (event, key) =>
        notify(event, key).catch(onWatchError),
      ).catch(onWatchError);
      return () => {
        watches.delete(watch);
        watch.abort();
      };
    },
    dispose() {
      for (const watch of watches) watch.abort();
      watches.clear();
    },
  };
}

export default balsaDriver;

/** Bytes become a `Buffer` where the host has one, as with unstorage's file system driver. */
function toRaw(value: unknown): unknown {
  const host: { readonly Buffer?: { from(bytes: Uint8Array): Uint8Array } } = Object(globalThis);
  return value instanceof Uint8Array ? (host.Buffer?.from(value) ?? value) : value;
}

/** The separator keeps the base `app` apart from `app2`. */
function toKeyStart(base: string = ""): string {
  if (typeof base !== "string") throw new TypeError("base must be a string");
  return base === "" || base.endsWith(":") ? base : `${base}:`;
}

/** A watch that starts here misses no change that is made while it connects. */
const nextRevision = async (client: Client, prefix: string): Promise<number> =>
  (await client.page({ prefix, keysOnly: true, limit: 1 })).revision + 1;

async function forwardChanges(
  client: Client,
  watch: { readonly from: number; readonly prefix: string; readonly signal: AbortSignal },
  callback: WatchCallback,
): Promise<void> {
  try {
    for await (const { events } of client.watch(watch)) {
      for (const { key, type } of events) {
        // The callback itself may have stopped the watch.
        if (watch.signal.aborted) return;
        callback(type === "set" ? "update" : "remove", key.slice(watch.prefix.length));
      }
    }
  } catch (error) {
    if (!isClientError(error, "aborted")) throw error;
  }
}
