/** `balsa/keyv` through Keyv. `test/cluster/install` also runs Keyv's own test suite. */
import { expect, test } from "bun:test";
import { KeyvBalsa } from "balsa/keyv";
import { startBalsa } from "balsa/testing";
import Keyv from "keyv";

test("stores values, and the cluster deletes them after their TTL", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const cache = new Keyv({ store: new KeyvBalsa({ client }), throwOnErrors: true });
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
  const open = (namespace: string) => new Keyv({ store: new KeyvBalsa({ client }), namespace });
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
  const cache = new Keyv({ store: new KeyvBalsa({ client }), throwOnErrors: true });
  balsa.kill(1);
  await expect(cache.get("a")).rejects.toMatchObject({ code: "unreachable" });
  expect(() => new KeyvBalsa({ client, prefix: "" })).toThrow("must not be empty");
  expect(() => new KeyvBalsa({ client, token: "t" })).toThrow("cannot be combined");
});
