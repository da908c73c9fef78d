/** TTLs that the libraries pass to their drivers without checking them. */
import { expect, test } from "bun:test";
import { promisify } from "node:util";
import { BalsaStore } from "balsa/express-session";
import { KeyvBalsa } from "balsa/keyv";
import { startBalsa } from "balsa/testing";
import { balsaDriver } from "balsa/unstorage";
import { Cookie } from "express-session";
import { createStorage } from "unstorage";
import { KEY_TTL_MS_MAX } from "../../../src/model/limits";
import { Keyv5 } from "./keyv5";

const MINUTES_MAX = Math.round(KEY_TTL_MS_MAX / 60_000);

/** The expected results are TTLs in minutes. Both libraries have a default TTL of five minutes. */
test.each([
  [["60000", " 60000\n", 60_000.5, 60_000n], 1, 1000],
  [[undefined], 5, 5],
  [[null], 5, "no expiry"],
  [[0, "0", "", NaN, Infinity], "no expiry", "no expiry"],
  [[1e30, Number.MAX_VALUE], MINUTES_MAX, MINUTES_MAX],
  [[-5, "-5", -0.0001, -Infinity], "deleted", "error"],
  [["1h", "60 min"], 60, 60],
  [["soon", " ", true, {}, []], "error", "error"],
])("the TTLs %p give %p in Keyv 5 and %p in unstorage", async (ttls, inKeyv, inUnstorage) => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const cache = new Keyv5({ store: new KeyvBalsa({ client }), ttl: 300_000, throwOnErrors: true });
  const storage = createStorage({ driver: balsaDriver({ client, ttl: 300 }) });
  const resultOf = async (key: string, write: () => Promise<unknown>) => {
    await client.set(key, "old");
    const [result] = await Promise.allSettled([write()]);
    const item = await client.get(key);
    if (result.status === "rejected") {
      expect([result.reason.message, item.value]).toEqual([expect.stringMatching(/ttl/i), "old"]);
      return "error";
    }
    if (item === null) return "deleted";
    expect(item.value).toContain("new");
    return item.expires_in_ms === undefined ? "no expiry" : Math.round(item.expires_in_ms / 60_000);
  };
  for (const ttl of ttls) {
    expect([
      ttl,
      await resultOf("keyv/keyv:a", () => cache.set("a", "new", ttl)),
      await resultOf("unstorage/a", () => storage.setItem("a", "new", { ttl })),
    ]).toEqual([ttl, inKeyv, inUnstorage]);
  }
});

test("the session store rejects an unusable ttlMs or maxAge", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  expect(() => new BalsaStore({ client, ttlMs: "60000" })).toThrow('not the string "60000"');
  const store = new BalsaStore({ client });
  for (const maxAge of [NaN, Infinity, 1e30]) {
    for (const method of [store.set, store.touch]) {
      const written = promisify(method).call(store, "a", { cookie: new Cookie({ maxAge }) });
      await expect(written).rejects.toThrow("expiry time is invalid");
    }
  }
  expect(await client.count("sessions/")).toBe(0);
});
