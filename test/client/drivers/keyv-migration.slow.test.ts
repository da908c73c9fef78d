/**
 * Runs the changelog's migration on `keyv-released.json`, which the drivers of two releases wrote.
 */
import { afterEach, expect, setSystemTime, test } from "bun:test";
import { KeyvBalsa } from "balsa/keyv";
import { startBalsa } from "balsa/testing";
import { runCode } from "../../manual/example-runner";
import { readPage } from "../../support/markdown";
import released from "./keyv-released.json";
import { Keyv5 } from "./keyv5";

const WRITTEN_AT = new Date("2026-01-01T00:00:00Z");
const page = readPage("CHANGELOG.md");
const [, migration] = /example: keyv migration\n(.*?)```/s.exec(page);

afterEach(() => setSystemTime());

test.each(["0.3.0", "0.4.0"])("the migration keeps every entry of %s", async (release) => {
  setSystemTime(WRITTEN_AT);
  await using balsa = await startBalsa();
  const { client } = balsa;
  for (const { key, ttlMs, value } of released[release]) await client.set(key, value, { ttlMs });
  const open = (namespace: string, useKeyPrefix: boolean) =>
    new Keyv5(new KeyvBalsa({ client }), { namespace, useKeyPrefix, throwOnErrors: true });
  const [pages, users, orders] = [open("pages", false), open("users", true), open("orders", true)];
  await pages.set("replaced", "newer");
  await balsa.advance(30_000);

  await runCode(client, migration);
  const migrated = await client.page({ keysOnly: true });
  await runCode(client, migration);
  expect((await client.page({ keysOnly: true })).revision).toBe(migrated.revision);
  expect(migrated.items).toHaveLength(released[release].length);

  for (const key of ["home", "post:7", "pages:about", "brief"]) {
    expect(await pages.get(key)).toBe(`page ${key}`);
  }
  for (const key of ["1", "users:users:2", "users:users:brief"]) {
    expect(await users.get(key)).toBe(`user ${key}`);
  }
  expect([await pages.get("replaced"), await orders.get("1")]).toEqual(["newer", "order 1"]);
  await balsa.advance(31_000);
  expect([await pages.has("brief"), await users.has("users:users:brief")]).toEqual([false, false]);
  expect(await client.count("keyv/")).toBe(released[release].length - 2);
});
