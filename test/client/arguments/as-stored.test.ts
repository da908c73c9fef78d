/** `asStored` validates values like the schema that it wraps, and never changes them. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { z } from "zod";
import { asStored, JsonText } from "../../../src/client";
import { isAsStored } from "../../../src/client/arguments/schema";
import { startBalsa, type TestBalsa } from "../../../src/simulation/testing";

let balsa: TestBalsa;
beforeAll(async () => {
  balsa = await startBalsa();
});
afterAll(() => balsa.close());

const stored = async (key: string) => (await balsa.client.get(key))?.value;
const INVALID = { code: "invalid_value" };

const Account = z.object({
  balance: z.coerce.number(),
  state: z.enum(["open", "closed"]).catch("open"),
  role: z.string().default("reader"),
});
const { validate } = Account["~standard"];
const account = { balance: "10", state: "frozen", history: [{ plan: "gold" }] };

function validateInPlace(value) {
  value.history?.[0] && delete value.history[0].plan;
  const result = validate(value);
  return result.issues ? result : { value: Object.assign(value, result.value) };
}

describe.each([
  ["a synchronous schema", Account],
  ["an asynchronous schema", Account.refine(async () => true)],
  ["a schema that changes its input", { "~standard": { validate: validateInPlace } }],
  ["a callable schema", Object.assign(() => {}, { "~standard": { validate } })],
  ["a schema from asStored", asStored(Account)],
])("with %s", (name, inner) => {
  const schema = asStored(inner);
  const open = (test: string) => {
    const prefix = `${name}/${test}/`;
    return { prefix, accounts: balsa.client.namespace(prefix, { schema }) };
  };

  test("every read returns the stored value", async () => {
    const { accounts, prefix } = open("reads");
    await accounts.namespace("old/").set("a", account);
    await using mirror = await accounts.mirror("old/");
    await using watch = accounts.watch({ initial: true });
    const values = [
      (await accounts.namespace("old/").get("a")).value,
      (await balsa.client.get(`${prefix}old/a`, { schema })).value,
      (await Array.fromAsync(accounts.list()))[0].value,
      (await accounts.txn({ then: [{ get: "old/a" }] })).results[0].item.value,
      (await watch.next()).value.events[0].value,
      mirror.get("a"),
    ];
    expect(values).toEqual(values.map(() => account));
  });

  test("update and transact store what their functions return", async () => {
    const { accounts, prefix } = open("writes");
    await accounts.update("a", (old = account) => old);
    const updated = await accounts.update("a", (old) => ({ ...structuredClone(old), balance: 9 }));
    await accounts.transact(async (tx) => tx.set("b", (await tx.get("a")).value));
    const values = [updated, await stored(`${prefix}a`), await stored(`${prefix}b`)];
    expect(values).toEqual(values.map(() => ({ ...account, balance: 9 })));
  });

  test("a worker gets the stored job", async () => {
    const queue = open("jobs").accounts.queue("new");
    await queue.add(account);
    const values = [];
    await using _ = await queue.work(({ value }) => void values.push(value));
    await balsa.advance(100);
    expect(values).toEqual([account]);
  });

  test("invalid values are neither written nor read", async () => {
    const { accounts, prefix } = open("invalid");
    const bad = { balance: "none" };
    await expect(accounts.set("a", bad)).rejects.toMatchObject(INVALID);
    await expect(accounts.update("a", () => bad)).rejects.toMatchObject(INVALID);
    await expect(accounts.transact((tx) => tx.set("a", bad))).rejects.toMatchObject(INVALID);
    await expect(accounts.queue("new").add(bad)).rejects.toMatchObject(INVALID);
    expect(await balsa.client.count(prefix)).toBe(0);
    await balsa.client.set(`${prefix}a`, bad);
    await expect(accounts.get("a")).rejects.toMatchObject(INVALID);
    await expect(accounts.update("a", () => account)).rejects.toMatchObject(INVALID);
  });
});

test("bytes survive a schema that overwrites them", async () => {
  const schema = asStored(z.instanceof(Uint8Array).transform((bytes) => bytes.fill(0)));
  const files = balsa.client.namespace("files/", { schema });
  await files.set("a", Buffer.from([1, 2]));
  expect(await files.update("a", (bytes) => bytes.toReversed())).toEqual(Uint8Array.of(2, 1));
  expect((await files.get("a")).value).toEqual(Uint8Array.of(2, 1));
});

test("update validates and returns the JSON form of a JsonText or Date", async () => {
  const update = (value) =>
    balsa.client.update("form", () => value, { schema: asStored(z.coerce.date()) });
  expect(await update(new JsonText("1.0"))).toBe(1);
  expect(await update(new Date(0))).toBe("1970-01-01T00:00:00.000Z");
  await expect(update(new JsonText('"never"'))).rejects.toMatchObject(INVALID);
});

test("a strict schema still rejects unknown fields", async () => {
  const strict = balsa.client.namespace("strict/", { schema: asStored(Account.strict()) });
  await expect(strict.set("a", account)).rejects.toMatchObject(INVALID);
});

test("the schema has a version and a vendor, even if the wrapped one has none", () => {
  for (const inner of [Account, { "~standard": { validate } }])
    expect(asStored(inner)["~standard"]).toMatchObject({ version: 1, vendor: "balsa" });
});

test("another copy of the client recognizes the schema", async () => {
  const copy = await import("../../../src/client/arguments/schema.ts?copy");
  expect(copy.asStored).not.toBe(asStored);
  expect([isAsStored(copy.asStored(Account)), isAsStored(Account)]).toEqual([true, false]);
});

test.each([[undefined], [{}], [Account.parse]])("asStored(%p) throws at once", (schema) => {
  expect(() => asStored(schema)).toThrow("takes a Standard Schema");
});
