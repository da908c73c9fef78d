import { expect, test } from "bun:test";
import { startBalsa } from "../../../src/simulation/testing";

const keepTtl = true;
const WRITES = {
  set: (client) => client.set("k", 2, { keepTtl }),
  txn: (client) => client.txn({ then: [{ set: "k", value: 2, keepTtl }] }),
  update: (client) => client.update("k", () => 2, { keepTtl }),
  transact: (client) => client.transact((tx) => tx.set("k", 2, { keepTtl })),
  "transact with a later touch": (client) =>
    client.transact(async (tx) => {
      tx.set("k", 2, { keepTtl });
      await tx.touch("k", { ttlMs: 60_000 });
    }),
};

test.each(Object.keys(WRITES))(
  "%s with keepTtl revives no key, and keeps a lease",
  async (name) => {
    await using balsa = await startBalsa();
    const { client } = balsa;
    await expect(WRITES[name](client)).rejects.toMatchObject({
      code: "key_not_found",
      facts: { outcome: "not_applied" },
    });
    expect(await client.get("k")).toBeNull();
    const { lease } = await client.leases.grant(10_000);
    await client.set("k", 1, { lease });
    await WRITES[name](client);
    expect(await client.get("k")).toMatchObject({ value: 2, lease });
  },
);

test("keepTtl in transact applies to what earlier writes of the key have left", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const { lease } = await client.leases.grant(10_000);
  await client.transact((tx) => {
    tx.set("k", 1, { lease });
    tx.set("k", 2, { keepTtl });
  });
  const reviving = client.transact((tx) => {
    tx.delete("k");
    tx.set("k", 3, { keepTtl });
  });
  await expect(reviving).rejects.toMatchObject({ code: "key_not_found" });
  expect(await client.get("k")).toMatchObject({ value: 2, lease });
});
