import { BalsaError, type StandardSchema } from "balsa";
import { startBalsa } from "balsa/testing";
import { expect, test, vi } from "vitest";

/** Stands for a schema of Zod, Valibot or ArkType. */
const schemaOf = <Value>(isValid: (value: unknown) => value is Value): StandardSchema<Value> => ({
  "~standard": {
    validate: (value) => (isValid(value) ? { value } : { issues: [{ message: "invalid" }] }),
  },
});
const Flag = schemaOf((value) => typeof value === "boolean");
const User = schemaOf((value): value is { name: string } => "name" in Object(value));

test("a key expires in virtual time", async () => {
  const balsa = await startBalsa();
  await balsa.client.set("s", 1, { ttlMs: 1_800_000 });
  await balsa.advance(1_860_000);
  expect(await balsa.client.get("s")).toBeNull();
  await balsa.close();
});

test("TTLs and counters", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  await client.set("sessions/a", { name: "ann" }, { ttlMs: 1_800_000 });
  await balsa.advance(60_000);
  await client.set("sessions/a", { name: "Ann" }, { keepTtl: true });
  expect((await client.get("sessions/a"))?.expires_in_ms).toBeLessThan(1_741_000);
  await client.touch("sessions/a", { ttlMs: 1_800_000 });
  expect((await client.get("sessions/a"))?.expires_in_ms).toBeGreaterThan(1_799_000);
  const calls: number = await client.increment("calls/ann", { by: 1, ttlMs: 60_000 });
  expect(calls).toBe(1);
});

test("update and transact retry their conflicts", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  await client.set("cart/7", { items: 2 });
  await client.update("cart/7", (cart) => ({ ...cart, paid: true }));
  expect((await client.get("cart/7"))?.value).toEqual({ items: 2, paid: true });

  await Promise.all([client.set("a", 100), client.set("b", 0)]);
  const transfer = () =>
    balsa.createClient().transact(async (tx) => {
      const [from, to] = [await tx.get<number>("a"), await tx.get<number>("b")];
      if (from === null || to === null) throw new Error("no such account");
      tx.set("a", from.value - 5);
      tx.set("b", to.value + 5);
    });
  await Promise.all(Array.from({ length: 10 }, transfer));
  expect((await client.getMany(["a", "b"])).map((item) => item?.value)).toEqual([50, 50]);
});

test("mirrors, namespaces and prefixes", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const flags = await client.mirror("flags/", { schema: Flag });
  await flags.waitFor((await client.set("flags/dark", true)).revision);
  const isDark: boolean | undefined = flags.get("dark");
  expect(isDark).toBe(true);
  flags.close();

  const users = client.namespace("users/", { schema: User });
  await users.set("1", { name: "ann" });
  expect((await users.get("1"))?.value.name).toBe("ann");
  await client.set("tmp/a", 1);
  await client.deletePrefix("tmp/");
  expect([await client.count("users/"), await client.count("tmp/")]).toEqual([1, 0]);
});

test("errors are instances of the package's classes, also under fake timers", async () => {
  vi.useFakeTimers();
  try {
    await using balsa = await startBalsa({ nodes: 3, seed: 2 });
    await balsa.killLeader();
    await balsa.client.set("a", 1);
    await expect(balsa.client.set("a", 2, { ifRevision: 0 })).rejects.toBeInstanceOf(BalsaError);
  } finally {
    vi.useRealTimers();
  }
});
