const { afterEach, expect, jest: mocks, test } = require("@jest/globals");
const { isClientError } = require("balsa");
const { startBalsa } = require("balsa/testing");

// The kit logs the internal errors of its nodes, which the client would hide by retrying.
const logged = mocks.spyOn(console, "error");
afterEach(() => expect(logged).not.toHaveBeenCalled());

test("keys, bytes, TTLs and errors work through a failover", async () => {
  const balsa = await startBalsa({ nodes: 3 });
  const { client } = balsa;
  await client.set("brief", { name: "Zoë" }, { ttlMs: 30_000 });
  await client.set("bytes", new Uint8Array([0, 255]));
  await balsa.killLeader();
  await Promise.all(Array.from({ length: 50 }, () => client.increment("n")));
  await client.transact(async (tx) => tx.set("copy", (await tx.get("brief")).value));
  await client.update("copy", (value) => ({ ...value, age: 7 }));
  await balsa.advance(40_000);
  const [brief, copy, n, bytes] = await client.getMany(["brief", "copy", "n", "bytes"]);
  expect([brief, copy.value, n.value]).toStrictEqual([null, { name: "Zoë", age: 7 }, 50]);
  expect(bytes.value).toStrictEqual(new Uint8Array([0, 255]));
  const error = await client.delete("n", { ifRevision: 1 }).catch((error) => error);
  expect(isClientError(error, "precondition_failed")).toBe(true);
  await balsa.close();
});

test("conditions compare values", async () => {
  const balsa = await startBalsa();
  const { client } = balsa;
  for (const value of ["Zoë", { n: 1 }, new Uint8Array([0, 255])]) {
    await client.set("a", value);
    const matches = async (value) =>
      (await client.txn({ if: [{ key: "a", value }], then: [{ set: "b", value: 1 }] })).succeeded;
    expect([await matches(value), await matches("other")]).toEqual([true, false]);
  }
  await balsa.close();
});

test("mirrors, locks, workers and backups work", async () => {
  const balsa = await startBalsa();
  const { client } = balsa;
  const flags = await client.mirror("flags/");
  const jobs = [];
  await client.queue("mail").work((job) => jobs.push(job.value));
  await client.queue("mail").add("hello", { delayMs: 5_000 });
  await client.lock("a", () => client.set("flags/a", 1));
  await balsa.advance(6_000);
  expect([jobs, flags.size]).toEqual([["hello"], 1]);
  const { stream } = await client.backup();
  expect((await new Response(stream).arrayBuffer()).byteLength).toBeGreaterThan(0);
  // This wait follows real time, so it needs the real timers.
  const waiting = () => balsa.createClient().lock("a", () => {}, { waitMs: 50 });
  await expect(client.lock("a", waiting)).rejects.toMatchObject({ code: "lock_held" });
  await balsa.close();
});
