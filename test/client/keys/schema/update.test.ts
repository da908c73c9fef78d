/** With a plain schema, `update` changes only what its function has changed, or throws. */
import { describe, expect, test } from "bun:test";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { JsonText } from "../../../../src/client";
import { applyUpdate } from "../../../../src/client/keys/update";
import { startBalsa } from "../../../../src/simulation/testing";

const update = async (schema, stored, change) =>
  (await applyUpdate("k", structuredClone(stored), schema, change)).next;
const refusalOf = (path) => ({
  code: "invalid_value",
  facts: { outcome: "not_applied" },
  message: expect.stringMatching(new RegExp(`was not updated: ${path}: .*asStored`)),
});
const inPlace = (change) => (value) => {
  change(value);
  return value;
};

describe("with a schema that converts and adds fields", () => {
  const Order = z
    .object({
      at: z.coerce.date(),
      note: z.string().default("none"),
      price: z.number().transform((price) => price * 100),
      state: z.enum(["open", "sent"]).catch("open"),
      tags: z.array(z.string()).transform((tags) => new Set(tags)),
      big: z.coerce.bigint(),
      nick: z.preprocess((nick) => nick ?? undefined, z.string().optional()),
      visits: z.number().optional(),
    })
    .transform((order) => ({ ...order, twice: 2 * (order.visits ?? 0) }));
  const order = {
    at: "2027-01-01T01:00+01:00",
    price: 3,
    state: "open",
    tags: ["a"],
    big: "7",
    nick: null,
    visits: 0,
    plan: 1,
  };

  test.each([
    ["no change", (old) => old, {}],
    ["a changed field", (old) => ({ ...old, visits: 1 }), { visits: 1 }],
    ["a change in place", inPlace((old) => old.visits++), { visits: 1 }],
    ["a changed default", (old) => ({ ...old, note: "rush" }), { note: "rush" }],
    ["a new field", (old) => ({ ...old, extra: [1] }), { extra: [1] }],
    ["a removed field", ({ visits: _, ...rest }) => rest, { visits: undefined }],
    ["a removed unknown field", (old) => ({ ...old, plan: undefined }), { plan: undefined }],
    ["a date changed in place", inPlace(({ at }) => at.setTime(1)), { at: new Date(1).toJSON() }],
    ["input of another type", (old) => ({ ...old, tags: ["b"] }), { tags: ["b"] }],
  ])("stores %s", async (_, change, difference) => {
    expect(await update(Order, order, change)).toEqual({ ...order, ...difference });
  });

  test.each([
    ["a number that may be output", { price: 400 }, "price"],
    ["a value that catch would replace", { state: "lost" }, "state"],
    ["a change of a computed field", { twice: 9 }, "twice"],
  ])("refuses %s", async (_, fields, path) => {
    const updating = update(Order, order, (old) => ({ ...old, ...fields }));
    await expect(updating).rejects.toMatchObject(refusalOf(path));
  });

  test("refuses a value that the schema has replaced", async () => {
    const updating = update(Order, { ...order, state: "frozen" }, (old) => old);
    await expect(updating).rejects.toMatchObject(refusalOf("state"));
  });

  test.each([
    ["a set that was changed in place", inPlace(({ tags }) => tags.add("b")), "instance of Set"],
    ["a circular value", inPlace((old) => Object.assign(old, { at: old })), "circular"],
  ])("rejects %s as a set does", async (_, change, cause) => {
    await expect(update(Order, order, change)).rejects.toThrow(cause);
  });
});

describe("with a schema that hides the fields of nested objects", () => {
  const Item = z.object({ id: z.number().optional(), name: z.string() });
  const Lists = z.object({ a: z.array(Item), b: z.array(Item).optional(), one: Item.optional() });
  const [ann, bob] = ["ann", "bob"].map((name) => ({ name, secret: name }));
  const [first, second] = [ann, bob].map((item, at) => ({ ...item, id: at + 1 }));
  const rename = (item) => ({ ...item, name: "x" });
  const isAnn = (item) => isDeepStrictEqual(item, { name: "ann" });

  test.each([
    ["a removal by deep equality", [ann, bob], (a) => a.filter((one) => !isAnn(one)), [bob], 1],
    ["a change in place", [ann], inPlace(([one]) => (one.name = "x")), [rename(ann)], 1],
    ["a new item", [ann], (a) => [...a, { name: "cy" }], [ann, { name: "cy" }], 1],
    ["spreads", [ann, bob], (a) => a.map(rename).reverse(), [rename(bob), rename(ann)], 3],
    ["an unchanged clone", [ann, bob], structuredClone, [ann, bob], 3],
    ["an item with a new id", [first], () => [{ id: 3, name: "x" }], [{ id: 3, name: "x" }], 3],
    ["a spread beside its original", [ann], ([one]) => [one, { ...one }], [ann, ann], 3],
    ["a rebuilt item with its id", [first], () => [{ id: 1, name: "x" }], [rename(first)], 3],
    ["a renumbered spread", [first, second], (a) => [{ ...a[1], id: 1 }], [{ ...bob, id: 1 }], 3],
    ["a replacement that names the field", [ann], () => [{ ...bob }], [bob], 1],
  ])("stores %s", async (_, a, change, expected, expectedRuns) => {
    let runs = 0;
    const next = await update(Lists, { a }, (old) => {
      runs++;
      return { a: change(old.a) };
    });
    expect([next, runs]).toStrictEqual([{ a: expected }, expectedRuns]);
  });

  test.each([
    ["a literal", [ann], () => [{ name: "cy" }]],
    ["a changed clone", [ann], (a) => structuredClone(a).map(rename)],
    ["clones that look equal", [ann, { ...ann, secret: 2 }], structuredClone],
    ["an instance", [ann], () => [{ toJSON: () => ({ name: "x" }) }]],
    ["a renumbered clone", [first, second], (a) => [{ name: a[1].name, id: 1 }]],
    ["a spread that follows deep equality", [ann], (a) => a.map((x) => (isAnn(x) ? rename(x) : x))],
  ])("refuses %s", async (_, a, change) => {
    const updating = update(Lists, { a }, (old) => ({ a: change(old.a) }));
    await expect(updating).rejects.toMatchObject(refusalOf("a.0.secret"));
  });

  test("refuses spreads that are picked differently in each run", async () => {
    let runs = 0;
    const pick = ({ a }) => ({ a: [{ ...a[runs++] }] });
    const updating = update(Lists, { a: [ann, bob, rename(ann)] }, pick);
    await expect(updating).rejects.toMatchObject(refusalOf("a.0.secret"));
  });

  test("stores the last run, whose objects have no marks", async () => {
    let [runs, seen] = [0, null];
    const next = await update(Lists, { a: [], one: ann }, (old) => {
      seen = old.one;
      return { ...old, one: { ...old.one, id: ++runs } };
    });
    expect(next.one).toEqual({ ...ann, id: runs });
    expect(Reflect.ownKeys(seen)).toEqual(["name"]);
  });

  test("follows a spread that removes the last known field", async () => {
    const schema = z.object({ one: Item.partial() });
    const next = await update(schema, { one: ann }, ({ one: { name: _, ...one } }) => ({ one }));
    expect(next).toEqual({ one: { secret: "ann" } });
  });

  test("matches an id only within one array", async () => {
    const carts = z.record(z.string(), z.array(Item));
    const updating = update(carts, { 1: [first], 2: [] }, () => ({ 2: [{ id: 1, name: "x" }] }));
    await expect(updating).rejects.toMatchObject(refusalOf("1.0.secret"));
  });

  test("stores JsonText as it is, unless that erases a field", async () => {
    const text = new JsonText('{"name":"x"}');
    expect(await update(Item, { name: "ann" }, () => text)).toEqual(text);
    await expect(update(Item, ann, () => text)).rejects.toMatchObject(refusalOf("secret"));
  });

  test("follows a spread of a frozen object", async () => {
    const next = await update(z.array(Item.readonly()), [ann], (all) => all.map(rename));
    expect(next).toEqual([rename(ann)]);
  });

  test("follows a nested object that becomes the whole value", async () => {
    const schema = z.object({ name: z.string(), last: Item.optional() });
    const next = await update(schema, { ...ann, last: bob }, ({ last }) => rename(last));
    expect(next).toEqual(rename(bob));
  });

  test("keeps an unknown field named __proto__", async () => {
    const stored = JSON.parse('{"name":"ann","__proto__":{"admin":true}}');
    expect(JSON.stringify(await update(Item, stored, rename))).toContain('"__proto__":{"admin"');
  });
});

describe("a field that the schema adds", () => {
  const Named = z.object({ name: z.string(), label: z.string().optional() });
  const rename = (all) => all.map((item) => ({ ...item, name: "new" }));

  test("is not stored by a copy if it is computed", async () => {
    const schema = z.array(Named.transform((item) => ({ ...item, label: item.name })));
    expect(await update(schema, [{ name: "old" }], rename)).toStrictEqual([{ name: "new" }]);
  });

  test("is stored if it differs in each read", async () => {
    let serial = 0;
    const schema = z.object({ id: z.number().default(() => ++serial) });
    expect(await update(schema, {}, ({ id }) => ({ id, ref: id }))).toEqual({ id: 1, ref: 1 });
  });

  test("cannot be removed if it is read from another name", async () => {
    const schema = z.object({ nick: z.string() }).transform(({ nick }) => ({ name: nick }));
    const updating = update(schema, { nick: "a" }, () => ({}));
    await expect(updating).rejects.toMatchObject(refusalOf("name"));
  });

  test("is refused if it is a default that follows a changed field", async () => {
    const schema = z.array(Named.transform((item) => ({ label: item.name, ...item })));
    const updating = update(schema, [{ name: "old" }], rename);
    await expect(updating).rejects.toMatchObject(refusalOf("0.label"));
  });

  test("is stored if its object moves to a place that requires it", async () => {
    const schema = z.object({
      drafts: z.array(z.object({ tag: z.string().default("t") })),
      posts: z.array(z.object({ tag: z.string() })),
    });
    const publish = ({ drafts }) => ({ drafts: [], posts: drafts });
    const next = await update(schema, { drafts: [{}], posts: [] }, publish);
    expect(next.posts).toEqual([{ tag: "t" }]);
  });
});

test.each([
  ["filters an array", z.array(z.number()).transform((all) => all.filter(Boolean)), [0, 1]],
  ["catches an array", z.array(z.number()).catch([]), ["a"]],
  ["catches a value as undefined", z.number().optional().catch(undefined), "a"],
])("refuses every change if the schema %s", async (_, field, stored) => {
  const updating = update(z.object({ field }), { field: stored }, () => ({}));
  await expect(updating).rejects.toMatchObject(refusalOf("field"));
});

test("a sorted array and a replaced null keep their stored form until they change", async () => {
  const schema = z.object({
    tags: z.array(z.string()).transform((tags) => [...new Set(tags)].sort()),
    note: z.string().catch(""),
  });
  const stored = { tags: ["c", "b", "c"], note: null };
  expect(await update(schema, stored, (old) => ({ ...old }))).toEqual(stored);
  const next = await update(schema, stored, (old) => ({ ...old, tags: [...old.tags, "a"] }));
  expect(next).toEqual({ tags: ["b", "c", "a"], note: null });
});

test("the items of an array keep their stored form when they move", async () => {
  const schema = z.array(z.string().transform((text) => `#${text}`));
  const next = await update(
    schema,
    ["a", "b", "c"],
    inPlace((all) => all.reverse().pop()),
  );
  expect(next).toEqual(["c", "b"]);
});

test("refuses a moved value whose stored form would be read differently", async () => {
  const schema = z.object({ a: z.array(z.string().trim()), b: z.array(z.string()) });
  const updating = update(schema, { a: [" x"], b: [] }, ({ a }) => ({ a: [], b: a }));
  await expect(updating).rejects.toMatchObject(refusalOf("b.0"));
});

test("update returns what a read returns, and gives a TTL only to a new key", async () => {
  await using balsa = await startBalsa();
  const schema = z.object({ n: z.number(), role: z.string().default("reader") });
  const users = balsa.client.namespace("users/", { schema });
  const options = { keepTtl: true, ttlMs: 60_000 };
  const next = async () => {
    const value = await users.update("a", (old) => ({ n: (old?.n ?? 0) + 1 }), options);
    const item = await users.get("a");
    expect(item.value).toEqual(value);
    return [value, Math.round(item.expires_in_ms / 10_000)];
  };
  expect(await next()).toEqual([{ n: 1, role: "reader" }, 6]);
  await balsa.advance(20_000);
  expect(await next()).toEqual([{ n: 2, role: "reader" }, 4]);
  await balsa.advance(60_000);
  expect(await next()).toEqual([{ n: 1, role: "reader" }, 6]);
});

test("update keeps the options that it was called with", async () => {
  await using balsa = await startBalsa();
  const options = { ttlMs: 60_000 };
  const updated = balsa.client.update("a", () => 1, options);
  options.ttlMs = 1_000;
  await updated;
  expect((await balsa.client.get("a")).expires_in_ms).toBeGreaterThan(50_000);
});
