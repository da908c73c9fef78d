/** Random calls return the same with each driver as with its library's memory store. */
import { expect, test } from "bun:test";
import { promisify } from "node:util";
import { BalsaStore } from "balsa/express-session";
import { KeyvBalsa } from "balsa/keyv";
import { startBalsa } from "balsa/testing";
import { balsaDriver } from "balsa/unstorage";
import { MemoryStore } from "express-session";
import Keyv from "keyv";
import { createStorage } from "unstorage";
import { seededRandom } from "../../support/seeded-random";

const KEYS = [
  ...[0, 1, 2, 3, 4].map((count) => `${"user:".repeat(count)}2`),
  ...["user", "users:2", "a/b", "é %2F#😀", "__proto__"],
];
const VALUES = [0, -1.5, "", "7", ":a", "\ufeffé\0", false, null, [], { a: [{ b: null }] }];
const HOUR_MS = 3_600_000;

/** Each pair is a driver and its memory store. The drivers share one cluster. */
async function compare(pairs, calls, clear = (store) => store.clear()) {
  const { below, pick } = seededRandom();
  for (let step = 0; step < 400; step++) {
    const [driver, memory] = pick(pairs);
    const call = below(60) === 0 ? clear : pick(calls);
    const input = { key: pick(KEYS), other: pick(KEYS), value: pick(VALUES) };
    const label = `step ${step}: ${call} with ${JSON.stringify(input)}`;
    expect(await call(driver, input), label).toStrictEqual(await call(memory, input));
  }
}

test.each([true, false])("Keyv with useKeyPrefix: %p", async (useKeyPrefix) => {
  await using balsa = await startBalsa();
  const pairs = ["user", "users"].map((namespace) =>
    [new KeyvBalsa({ client: balsa.client }), new Map()].map(
      (store) => new Keyv(store, { namespace, useKeyPrefix, throwOnErrors: true }),
    ),
  );
  await compare(pairs, [
    (cache, { key, value }) => cache.set(key, value),
    (cache, { key, other }) => cache.set(key, Buffer.from(other), HOUR_MS),
    (cache, { key, other, value }) => cache.setMany([key, other].map((key) => ({ key, value }))),
    (cache, { key }) => cache.get(key),
    (cache, { key, other }) => cache.getMany([key, other]),
    (cache, { key, other }) => cache.hasMany([key, other]),
    (cache, { key }) => cache.delete(key),
    (cache, { key, other }) => cache.deleteMany([key, other]),
    async (cache) => (await Array.fromAsync(cache.iterator())).sort(),
  ]);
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
