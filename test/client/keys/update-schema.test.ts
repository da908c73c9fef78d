/** `update` stores only what its function changed, whatever the schema does to the value. */
import { describe, expect, test } from "bun:test";
import { applyUpdate } from "../../../src/client/keys/update";
import { startBalsa } from "../../../src/simulation/testing";

const schemaOf = (read) => ({ "~standard": { validate: (stored) => ({ value: read(stored) }) } });
const toCents = ({ id, price }) => ({ id, price: price * 100 });
const orderSchema = schemaOf(({ at, items, note = "none", price, tags, visits }) => ({
  at: new Date(at),
  items: items.map(toCents),
  note,
  price: price * 100,
  tags: new Set(tags),
  count: items.length,
  visits,
}));
const [first, second] = [1, 2].map((id) => ({ id, price: id, hidden: `h${id}` }));
const order = { hidden: 1, at: 0, items: [first, second], price: 3, tags: ["a"], visits: 0 };
const changeOrder = async (change) => (await applyUpdate("k", order, orderSchema, change)).next;
const inPlace = (change) => (value) => {
  change(value);
  return value;
};

describe("with a schema that hides, converts and adds fields, update", () => {
  test.each([
    ["changes nothing", (value) => value, {}],
    ["changes one field", (value) => ({ ...value, visits: 1 }), { visits: 1 }],
    ["changes a field in place", inPlace((value) => value.visits++), { visits: 1 }],
    ["takes a changed field as input", (value) => ({ ...value, price: 4 }), { price: 4 }],
    ["replaces a default", (value) => ({ ...value, note: "rush" }), { note: "rush" }],
    ["adds a field", (value) => ({ ...value, extra: [1] }), { extra: [1] }],
    ["removes a field", ({ visits: _, ...rest }) => rest, { visits: undefined }],
    ["removes a hidden field", (value) => ({ ...value, hidden: undefined }), { hidden: undefined }],
    ["changes a date", inPlace(({ at }) => at.setTime(1)), { at: new Date(1).toJSON() }],
    ["replaces a set", (value) => ({ ...value, tags: ["b"] }), { tags: ["b"] }],
    ["moves items", inPlace(({ items }) => items.reverse()), { items: [second, first] }],
    ["removes an item", inPlace(({ items }) => items.shift()), { items: [second] }],
    [
      "copies an item",
      inPlace(({ items }) => items.push(items[0])),
      { items: [first, second, first] },
    ],
    [
      "changes an item that has moved",
      (value) => ({ ...value, items: [{ ...value.items[1], paid: true }] }),
      { items: [{ ...second, paid: true }] },
    ],
    [
      "replaces an item",
      (value) => ({ ...value, items: [{ id: 9, price: 9 }, value.items[1]] }),
      { items: [{ id: 9, price: 9 }, second] },
    ],
  ])("%s", async (_, change, difference) => {
    expect(await changeOrder(change)).toEqual({ ...order, ...difference });
  });

  test.each([
    ["a computed field", (value) => ({ ...value, count: 9 }), "count: the schema computes"],
    ["a set in place", inPlace(({ tags }) => tags.add("b")), "value.tags is an instance of Set"],
    ["a circular value", inPlace((value) => value.items.push(value.items)), "circular"],
  ])("rejects a change of %s", async (_, change, cause) => {
    await expect(changeOrder(change)).rejects.toThrow(cause);
  });
});

describe("with a schema that rearranges an array, update", () => {
  const third = { id: 3, price: 3, hidden: "h3" };
  const added = { id: 9, price: 9 };
  const descending = (items) => items.map(toCents).sort((one, other) => other.id - one.id);
  const odd = (items) => items.map(toCents).filter(({ id }) => id % 2 === 1);
  const payFirst = ([head, ...rest]) => [{ ...head, paid: true }, ...rest];

  test.each([
    ["changes a sorted item", descending, payFirst, [first, second, { ...third, paid: true }]],
    ["removes a sorted item", descending, (items) => items.slice(1), [first, second]],
    ["adds a sorted item", descending, (items) => [added, ...items], [first, second, third, added]],
    ["keeps a hidden item", odd, payFirst, [{ ...first, paid: true }, second, third]],
    ["moves the visible items", odd, (items) => items.toReversed(), [third, second, first]],
    ["keeps items that are all hidden", () => [], () => [added], [first, second, third, added]],
  ])("%s", async (_, read, change, expected) => {
    const { next } = await applyUpdate("k", [first, second, third], schemaOf(read), change);
    expect(next).toEqual(expected);
  });

  test.each([
    ["sorted", [3, 1, 2], (all) => all.toSorted(), [3, 2]],
    ["deduplicated", [1, 2, 1], (all) => [...new Set(all)], [2]],
    ["converted into each other", [1, 100], (all) => all.map((one) => one * 100), [100]],
  ])("removes the first of numbers that are %s", async (_, stored, read, expected) => {
    const { next } = await applyUpdate("k", stored, schemaOf(read), (all) => all.slice(1));
    expect(next).toEqual(expected);
  });
});

test.each([
  ["another array", ({ a, b }) => ({ a: [], b: [...b, ...a] }), { a: [], b: [second, first] }],
  ["a new field", ({ a, b }) => ({ c: [...a], b }), { c: [first], b: [second] }],
  ["the place of another", ({ a, b }) => ({ a: b, b: a }), { a: [second], b: [first] }],
  [
    "another array, and changed",
    inPlace(({ a, b }) => b.push(Object.assign(a.pop(), { id: 7 }))),
    { a: [], b: [second, { ...first, id: 7 }] },
  ],
])("an object keeps its stored form when it is moved to %s", async (_, change, expected) => {
  const schema = schemaOf((lists) =>
    Object.fromEntries(Object.entries(lists).map(([name, items]) => [name, items.map(toCents)])),
  );
  const { next } = await applyUpdate("k", { a: [first], b: [second] }, schema, change);
  expect(next).toEqual(expected);
});

test("a change in place is stored if the schema returns its input", async () => {
  const change = inPlace(({ list }) => list.push(2));
  const { next } = await applyUpdate(
    "k",
    { list: [1] },
    schemaOf((value) => value),
    change,
  );
  expect(next).toEqual({ list: [1, 2] });
});

test("an instance with private state equals only itself", async () => {
  class Amount {
    #cents;
    constructor(cents) {
      this.#cents = cents;
    }
    plus(cents) {
      return new Amount(this.#cents + cents);
    }
  }
  const schema = schemaOf((cents) => new Amount(cents));
  expect((await applyUpdate("k", 1, schema, (amount) => amount)).next).toBe(1);
  await expect(applyUpdate("k", 1, schema, (amount) => amount.plus(1))).rejects.toThrow("Amount");
});

test("update keeps the options that it was called with", async () => {
  await using balsa = await startBalsa();
  const options = { ttlMs: 60_000 };
  const updated = balsa.client.update("a", () => 1, options);
  options.ttlMs = 1_000;
  await updated;
  expect((await balsa.client.get("a")).expires_in_ms).toBeGreaterThan(50_000);
});

test("update returns what a read returns, and gives a TTL only to a new key", async () => {
  await using balsa = await startBalsa();
  const prices = balsa.client.namespace("prices/", { schema: schemaOf(toCents) });
  const options = { keepTtl: true, ttlMs: 60_000 };
  const next = async () => {
    const value = await prices.update(
      "a",
      (old = { id: 0, price: 1 }) => ({ ...old, id: old.id + 1 }),
      options,
    );
    const item = await prices.get("a");
    expect(item.value).toEqual(value);
    return [value, Math.round(item.expires_in_ms / 10_000)];
  };
  expect(await next()).toEqual([{ id: 1, price: 100 }, 6]);
  await balsa.advance(20_000);
  expect(await next()).toEqual([{ id: 2, price: 100 }, 4]);
  await balsa.advance(60_000);
  expect(await next()).toEqual([{ id: 1, price: 100 }, 6]);
});
