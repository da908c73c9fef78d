import keyvTestSuite, { keyvIteratorTests } from "@keyv/test-suite";
import KeyvBalsa from "balsa/keyv";
import { startBalsa } from "balsa/testing";
import balsaDriver from "balsa/unstorage";
import Keyv from "keyv";
import { createStorage } from "unstorage";
import * as vitest from "vitest";

const balsa = await startBalsa();
const { client } = balsa;
vitest.afterAll(() => balsa.close());

// The suite declares its argument with the types of Vitest 4.
const runner = vitest as unknown as Parameters<typeof keyvTestSuite>[0];
keyvTestSuite(runner, Keyv, () => new KeyvBalsa({ client }));
keyvIteratorTests(runner, Keyv, () => new KeyvBalsa({ client }));

vitest.test("the cluster expires the entries of both libraries", async ({ expect }) => {
  const cache = new Keyv({ store: new KeyvBalsa({ client, prefix: "ttl/keyv/" }) });
  const storage = createStorage({ driver: balsaDriver({ client, prefix: "ttl/unstorage/" }) });
  await cache.set("a", 1, 60_000);
  await storage.setItem("a", 2, { ttl: 60 });
  expect([await cache.get("a"), await storage.getItem("a")]).toEqual([1, 2]);
  await balsa.advance(61_000);
  expect(await client.count("ttl/")).toBe(0);
});
