/** A transaction does not erase what a plain schema has kept from its function. */
import { expect, test } from "bun:test";
import { z } from "zod";
import { asStored } from "../../../../src/client/arguments/schema";
import { startBalsa } from "../../../../src/simulation/testing";

const schema = z.object({
  balance: z.number(),
  state: z.enum(["open", "closed"]).catch("open"),
  zip: z.coerce.number().optional(),
  at: z.coerce.date().optional(),
  price: z
    .number()
    .transform((price) => price * 100)
    .optional(),
  tags: z
    .string()
    .transform((tags) => tags.split(","))
    .optional(),
});
const account = { balance: 10, state: "open" };
const pay = (value) => ({ ...value, balance: 9 });
const read = async (tx, options) => (await tx.get("a", options)).value;
const setting = (change) => async (tx) => tx.set("a", change(await read(tx)));

/** Returns the error, if any, and all stored values. */
async function run(fields, work) {
  await using balsa = await startBalsa();
  await balsa.client.set("n/a", { ...account, ...fields });
  const error = await balsa.client
    .namespace("n/", { schema })
    .transact(work)
    .catch((thrown) => thrown);
  const items = await balsa.client.getMany(["n/a", "n/b"]);
  return { error, values: items.map((item) => item?.value) };
}

test.each([
  ["an unknown field", { plan: 1 }, setting(pay), "set: plan"],
  ["a replaced value", { state: "frozen" }, setting(pay), "set: state"],
  ["a time zone", { at: "2027-01-01T00:00:00+01:00" }, setting(pay), "set: at"],
  ["a null", { at: null }, setting(pay), "set: at"],
  ["a leading zero", { zip: "02134" }, setting(pay), "set: zip"],
  ["a converted number", { price: 3 }, setting(pay), "set: price"],
  [
    "a field that a listing has hidden",
    { plan: 1 },
    async (tx) => tx.set("a", pay((await tx.list())[0].value)),
    "set: plan",
  ],
  [
    "a field that only the first of two sets erases",
    { plan: 1 },
    (tx) => setting(pay)(tx).then(() => setting(pay)(tx)),
    "set: plan",
  ],
  [
    "a field of a moved value",
    { plan: 1 },
    async (tx) => {
      tx.set("b", await read(tx));
      tx.delete("a");
    },
    "moved: plan",
  ],
  [
    "a field of a value that is moved into another",
    { plan: 1 },
    async (tx) => {
      tx.namespace("", { schema: z.any() }).set("b", { trash: [await read(tx)] });
      tx.delete("a");
    },
    "moved: plan",
  ],
  ["a copied number", { price: 3 }, async (tx) => tx.set("b", await read(tx)), "copied: price"],
  ["a sum with 0 cents", { price: 0 }, setting((a) => ({ ...a, price: 4 })), "set: price"],
])("refuses to lose %s", async (_, fields, work, cause) => {
  const { error, values } = await run(fields, work);
  expect(error).toMatchObject({ code: "invalid_value", facts: { outcome: "not_applied" } });
  expect(error.message).toMatch(new RegExp(`n/a was not ${cause}: .*asStored`));
  expect(values).toEqual([{ ...account, ...fields }, undefined]);
});

test.each([
  ["a date", { at: "2027-01-01T00:00:00.000Z" }, setting(pay)],
  ["a field that is converted back", { tags: "x" }, setting((a) => pay({ ...a, tags: "x" }))],
  ["a number that is converted back", { price: 3 }, setting((a) => pay({ ...a, price: 3 }))],
  [
    "a value that was also read as stored",
    { plan: 1 },
    async (tx) => {
      await read(tx);
      tx.set("a", pay(await read(tx, { schema: asStored(schema) })));
    },
  ],
])("stores %s", async (_, fields, work) => {
  const { error, values } = await run(fields, work);
  expect([error, values[0]]).toEqual([undefined, pay({ ...account, ...fields })]);
});

test("deletes a key with an unknown field", async () => {
  const remove = async (tx) => void ((await read(tx)) && tx.delete("a"));
  expect(await run({ plan: 1 }, remove)).toEqual({ values: [undefined, undefined] });
});
