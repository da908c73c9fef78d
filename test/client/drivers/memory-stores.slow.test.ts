/** Random calls return the same with each driver as with its library's memory store. */
import { test } from "bun:test";
import { promisify } from "node:util";
import { BalsaStore } from "balsa/express-session";
import { KeyvBalsa } from "balsa/keyv";
import { startBalsa } from "balsa/testing";
import { balsaDriver } from "balsa/unstorage";
import { MemoryStore } from "express-session";
import Keyv from "keyv";
import { createStorage } from "unstorage";
import { compare, HOUR_MS, KEYV_CALLS } from "./random-calls";

test("Keyv", async () => {
  await using balsa = await startBalsa();
  const pairs = ["user", "users"].map((namespace) =>
    [new KeyvBalsa({ client: balsa.client }), new Map()].map(
      (store) => new Keyv(store, { namespace }),
    ),
  );
  await compare(pairs, KEYV_CALLS);
});

test("unstorage", async () => {
  await using balsa = await startBalsa();
  const pairs = ["app", "app2"].map((base) => [
    createStorage({ driver: balsaDriver({ client: balsa.client, base }) }),
    createStorage(),
  ]);
  await compare(pairs, [
    (storage, { key, value }) => storage.setItem(key, value),
    (storage, { key, value }) => storage.setItemRaw(key, value),
    (storage, { key, other, value }) =>
      storage.setItems([key, other].map((key) => ({ key, value }))),
    (storage, { key, value }) => storage.setMeta(key, { value }),
    // Bytes have their own keys, because only the memory store's `getItem` does not decode them.
    (storage, { key, value }) => storage.setItemRaw(`${key}:raw`, Buffer.from(`${value}`)),
    async (storage, { key }) => (await storage.getItemRaw(`${key}:raw`))?.toString("hex"),
    (storage, { key }) => storage.getItemRaw(key),
    (storage, { key, other }) => storage.getItems([key, other]),
    (storage, { key }) => storage.hasItem(key),
    async (storage, { key }) => (await storage.getMeta(key)).value,
    (storage, { key, value }) => storage.removeItem(key, { removeMeta: Boolean(value) }),
    async (storage, { key }) => (await storage.getKeys(key)).sort(),
    async (storage) => (await storage.getKeys("", { maxDepth: 1 })).sort(),
    (storage, { key }) => storage.clear(key),
  ]);
});

test("express-session", async () => {
  await using balsa = await startBalsa();
  const call = async (store, method, ...input) =>
    (await promisify(store[method]).apply(store, input)) ?? null;
  const [valid, expired] = [HOUR_MS, -HOUR_MS].map((ms) => ({
    expires: new Date(Date.now() + ms),
  }));
  // The driver renews the TTL instead of rewriting the cookie.
  const dataOf = (session) => session && { ...session, cookie: null };
  await compare(
    [[new BalsaStore({ client: balsa.client }), new MemoryStore()]],
    [
      ...[valid, expired, { expires: null }].flatMap((cookie) => [
        (store, { key, value }) => call(store, "set", key, { cookie, value, at: new Date(0) }),
        (store, { key, value }) => call(store, "touch", key, { cookie, value }),
      ]),
      async (store, { key }) => dataOf(await call(store, "get", key)),
      (store, { key }) => call(store, "destroy", key),
      (store) => call(store, "length"),
      async (store) =>
        Object.entries(await call(store, "all"))
          .map(([id, session]) => [id, dataOf(session)])
          .sort(),
    ],
    (store) => call(store, "clear"),
  );
});
