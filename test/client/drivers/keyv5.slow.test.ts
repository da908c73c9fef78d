/** `balsa/keyv` through Keyv 5. `test/cluster/install` also runs Keyv's own test suite. */
import { expect, test } from "bun:test";
import { KeyvBalsa } from "balsa/keyv";
import { startBalsa } from "balsa/testing";
import Keyv6 from "keyv";
import { Keyv5 } from "./keyv5";
import { compare, KEYV_CALLS } from "./random-calls";

test("stores values, and the cluster deletes them after their TTL", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const cache = new Keyv5({ store: new KeyvBalsa({ client }), throwOnErrors: true });
  await cache.set("brief", { bytes: Buffer.from("é") }, 60_000.5);
  await cache.set("renewed", 1, 60_000);
  await cache.set("renewed", 2);
  await cache.set("past", 1, -1);
  await balsa.advance(59_000);
  expect(await cache.get(["brief", "past"])).toEqual([{ bytes: Buffer.from("é") }, undefined]);
  await balsa.advance(2_000);
  expect(await cache.has("brief")).toBe(false);
  expect(await client.count("keyv/")).toBe(1);
  expect([await cache.delete("renewed"), await cache.delete("renewed")]).toEqual([true, false]);
});

test("iterates over and clears only its own namespace", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const open = (namespace: string) => new Keyv5({ store: new KeyvBalsa({ client }), namespace });
  const [user, users] = [open("user"), open("users")];
  await Promise.all([user.set("a/b:c", 1), users.set("a", 2), client.set("other", 3)]);
  expect(await Array.fromAsync(user.iterator?.(undefined) ?? [])).toEqual([["a/b:c", 1]]);
  await user.clear();
  const keys = await Array.fromAsync(client.list(), ({ key }) => key);
  expect(keys).toEqual(["keyv/users:a", "other"]);
});

test("reports failed calls and invalid options", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const cache = new Keyv5({ store: new KeyvBalsa({ client }), throwOnErrors: true });
  balsa.kill(1);
  await expect(cache.get("a")).rejects.toMatchObject({ code: "unreachable" });
  expect(() => new KeyvBalsa({ client, prefix: "" })).toThrow("must not be empty");
  expect(() => new KeyvBalsa({ client, token: "t" })).toThrow("cannot be combined");
});

test("separates namespaces with useKeyPrefix: false", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const open = (namespace: string) =>
    new Keyv5(new KeyvBalsa({ client }), { namespace, useKeyPrefix: false, throwOnErrors: true });
  const [users, orders] = [open("users"), open("orders")];
  await Promise.all([users.set("1", "a"), users.set("users:1", "b"), users.set("orders:1", "c")]);
  await orders.set("1", "d");
  expect(await users.get(["1", "users:1", "orders:1"])).toEqual(["a", "b", "c"]);
  const entries = Object.fromEntries(await Array.fromAsync(users.iterator?.(undefined) ?? []));
  expect(entries).toEqual({ 1: "a", "users:1": "b", "orders:1": "c" });
  await users.clear();
  expect([await client.count("keyv/"), await orders.get("1")]).toEqual([1, "d"]);
});

test("reads the keys of earlier releases", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  await client.set("keyv/users:1", '{"value":"prefixed"}');
  await client.set("own/1", '{"value":"plain"}');
  const plain = new Keyv5(new KeyvBalsa({ client, prefix: "own/" }), { useKeyPrefix: false });
  plain.namespace = undefined;
  const values = await Promise.all([
    plain.get("1"),
    new Keyv5(new KeyvBalsa({ client }), { namespace: "users" }).get("1"),
  ]);
  expect(values).toEqual(["plain", "prefixed"]);
});

test("useKeyPrefix: false leaves the entries of other namespaces alone", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const users = new Keyv5(new KeyvBalsa({ client }), { namespace: "users", useKeyPrefix: false });
  const expectSeparate = async (key: string, readOther: () => Promise<unknown>) => {
    expect([await users.get(key), await users.delete(key)]).toEqual([undefined, false]);
    await users.set(key, "user");
    expect([await users.get(key), await readOther()]).toEqual(["user", "other"]);
  };
  const orders = new Keyv5(new KeyvBalsa({ client: balsa.createClient() }), {
    namespace: "orders",
  });
  await orders.set("1", "other");
  await expectSeparate("orders:1", () => orders.get("1"));
  await client.set("keyv/remote:remote:1", "other");
  await expectSeparate("remote:remote:1", async () => {
    return (await client.get("keyv/remote:remote:1"))?.value;
  });
});

test("a store retains only its latest Keyv instances", async () => {
  await using balsa = await startBalsa();
  const store = new KeyvBalsa({ client: balsa.client });
  const notified: number[] = [];
  for (let at = 0; at < 100; at++) new Keyv5(store).on("error", () => notified.push(at));
  balsa.kill(1);
  await expect(store.get("keyv:a")).rejects.toMatchObject({ code: "unreachable" });
  expect([notified.length, notified.at(-1)]).toEqual([32, 99]);
});

test("a store that two namespaces share keeps their keys, and refuses to clear", async () => {
  await using balsa = await startBalsa();
  const store = new KeyvBalsa({ client: balsa.client });
  const open = (namespace: string) => new Keyv5(store, { namespace, throwOnErrors: true });
  const [users, orders] = [open("users"), open("orders")];
  await Promise.all([users.set("1", 1), orders.set("1", 2)]);
  await expect(users.clear()).rejects.toThrow("create one for each");
  expect(await Array.fromAsync(orders.iterator?.(undefined) ?? [])).toEqual([["1", 2]]);
  const keys = await Array.fromAsync(balsa.client.list(), ({ key }) => key);
  expect(keys).toEqual(["keyv/orders:1", "keyv/users:1"]);
});

test("Keyv 5 emits failed reads, and getMany rejects only on request", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const lenient = new Keyv5(new KeyvBalsa({ client }));
  const strict = new Keyv5(new KeyvBalsa({ client, throwOnErrors: true }));
  const codes: string[] = [];
  lenient.on("error", ({ code }) => codes.push(code));
  balsa.kill(1);
  expect(await lenient.get("a")).toBeUndefined();
  expect(await lenient.get(["a", "b"])).toEqual([undefined, undefined]);
  expect(await lenient.set("a", 1)).toBe(false);
  expect(codes).toEqual(["unreachable", "unreachable", "unreachable"]);
  await expect(strict.get(["a"])).rejects.toMatchObject({ code: "unreachable" });
});

test("Keyv 6 reads the keys of earlier releases, and Keyv 5 leaves its keys alone", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  await client.set("keyv/users:1", '{"value":"prefixed"}');
  expect(await new Keyv6(new KeyvBalsa({ client, prefix: "keyv/users:" })).get("1")).toBe(
    "prefixed",
  );
  const users = new Keyv5(new KeyvBalsa({ client }), { namespace: "users", useKeyPrefix: false });
  const plain = new Keyv6(new KeyvBalsa({ client }));
  await plain.set("2", "other");
  expect([await users.get("2"), await users.delete("2")]).toEqual([undefined, false]);
  await users.set("2", "user");
  expect([await users.get("2"), await plain.get("2")]).toEqual(["user", "other"]);
});

test.each([true, false])("matches a Map with useKeyPrefix: %p", async (useKeyPrefix) => {
  await using balsa = await startBalsa();
  const pairs = ["user", "users"].map((namespace) =>
    [new KeyvBalsa({ client: balsa.client }), new Map()].map(
      (store) => new Keyv5(store, { namespace, useKeyPrefix, throwOnErrors: true }),
    ),
  );
  await compare(pairs, KEYV_CALLS);
});
