/** `balsa/unstorage` through unstorage. */
import { expect, test } from "bun:test";
import { startBalsa } from "balsa/testing";
import { balsaDriver } from "balsa/unstorage";
import { createStorage } from "unstorage";

test("stores JSON, text and bytes, and lists and clears only its own keys", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const storage = createStorage().mount("db", balsaDriver({ client }));
  await client.set("other", 1);
  await storage.setItems([
    { key: "db:users:1", value: { name: "Zoë" } },
    { key: "db:users:2", value: null },
    { key: "db:users2", value: "text" },
  ]);
  await storage.setItemRaw("db:file", Buffer.from([0, 255]));
  expect(await storage.getItem("db:users:1")).toEqual({ name: "Zoë" });
  expect(await storage.getItemRaw("db:file")).toStrictEqual(Buffer.from([0, 255]));
  expect(await storage.hasItem("db:users:2")).toBe(true);
  expect(await storage.getKeys("db:users")).toEqual(["db:users:1", "db:users:2"]);
  await storage.removeItem("db:users2");
  expect(await storage.getItem("db:users2")).toBeNull();
  await storage.clear();
  expect(await Array.fromAsync(client.list(), ({ key }) => key)).toEqual(["other"]);
});

test("applies the TTL of an item, or else that of the driver", async () => {
  await using balsa = await startBalsa();
  const storage = createStorage({ driver: balsaDriver({ client: balsa.client, ttl: 60 }) });
  await storage.setItem("default", 1);
  await storage.setItem("brief", 1, { ttl: 0.5 });
  await storage.setItem("forever", 1, { ttl: 0 });
  await balsa.advance(10_000);
  expect(await storage.getKeys()).toEqual(["default", "forever"]);
  expect((await storage.getMeta("default")).ttl).toBeCloseTo(50, 0);
  await balsa.advance(51_000);
  expect(await storage.getKeys()).toEqual(["forever"]);
});

test("watches the writes of other clients and expiry, until it is disposed", async () => {
  await using balsa = await startBalsa();
  const open = () => createStorage({ driver: balsaDriver({ client: balsa.createClient() }) });
  const [reader, writer] = [open(), open()];
  const events: string[] = [];
  await writer.setItem("before", 1);
  await reader.watch((event, key) => events.push(`${event} ${key}`));
  await writer.setItem("a:b", 1, { ttl: 1 });
  await balsa.advance(2_000);
  await reader.dispose();
  await writer.setItem("after", 1);
  await balsa.advance(1_000);
  expect(events).toEqual(["update a:b", "remove a:b"]);
});

test("accepts a mount entry of Nitro, and keeps bases apart", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const open = (base: string) =>
    createStorage({ driver: balsaDriver({ driver: "balsa/unstorage", base, client }) });
  const [app, app2] = [open("app"), open("app2:")];
  const events: string[] = [];
  await app.watch((_, key) => events.push(key));
  await Promise.all([app.setItem("a", 1), app2.setItem("b", 2, { ttl: Infinity })]);
  await balsa.advance(100);
  expect([await app.getKeys(), events]).toEqual([["a"], ["a"]]);
  await app.clear();
  expect(await Array.fromAsync(client.list(), ({ key }) => key)).toEqual(["unstorage/app2:b"]);
  expect(() => open(7 as never)).toThrow("base must be a string");
});

test("a watch continues after its listener has thrown", async () => {
  await using balsa = await startBalsa();
  const errors: unknown[] = [];
  const driver = balsaDriver({ client: balsa.client, onWatchError: (error) => errors.push(error) });
  const storage = createStorage({ driver });
  await storage.watch((_, key) => {
    throw new Error(key);
  });
  await storage.setItem("a", 1);
  await storage.setItem("b", 1);
  await balsa.advance(1_000);
  await storage.dispose();
  expect(errors).toEqual([new Error("a"), new Error("b")]);
});

test("a watch stops within a revision, and also if it is disposed while it starts", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const keys: string[] = [];
  const disposed = balsaDriver({ client });
  const starting = disposed.watch((_, key) => keys.push(`disposed ${key}`));
  disposed.dispose();
  await starting;
  const unwatch = await balsaDriver({ client }).watch((_, key) => {
    keys.push(key);
    unwatch();
  });
  await client.txn({ then: ["a", "b"].map((key) => ({ set: `unstorage/${key}`, value: 1 })) });
  await balsa.advance(1_000);
  expect(keys).toEqual(["a"]);
});
