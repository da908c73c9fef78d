/** `update` stores no stale computed field, and leaves items with constant defaults unmarked. */
import { expect, test } from "bun:test";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { VARIATIONS_MAX } from "../../../src/client/keys/schema-merge/defaults";
import { applyUpdate } from "../../../src/client/keys/update";

const schemaOf = (read) => ({
  "~standard": { validate: (stored) => ({ value: read(stored) }) },
});
const update = async (stored, read, change) =>
  (await applyUpdate("k", stored, schemaOf(read), change)).next;
/** Adds a `label` to each item that has none. */
const labeled = (labelOf) => (items) =>
  items.map((item, at) => ({ ...item, label: item.label ?? labelOf(item, at) }));
const edit = (fields) => (items) => items.map((item) => ({ ...item, ...fields }));
const checked = (isValid, read) => (items) => {
  if (!isValid(items)) throw new Error("invalid");
  return read(items);
};
const hasKinds = (items) => items.every(({ kind }) => kind === "link");
const byName = labeled(({ name }) => name);
const red = labeled(() => "red");
const link = { name: "old", kind: "link", size: 1, on: true, tags: ["a"], by: { name: "ann" } };

test.each([
  ["a sibling field", byName, { name: "new" }],
  ["a field that the edit leaves alone", byName, { size: 2 }],
  ["a number", labeled(({ size }) => size * 2), { size: 2 }],
  ["a boolean", labeled(({ on }) => (on ? "on" : "off")), { on: false }],
  ["a nested field", labeled(({ by }) => by.name[0]), { by: { name: "bob" } }],
  ["the length of an array", labeled(({ tags }) => tags.length), { tags: [] }],
  ["the index", labeled((_, at) => at), { size: 2 }],
  ["a field beside one that makes the schema throw", checked(hasKinds, byName), { name: "new" }],
])("a copy does not store a field computed from %s", async (_, read, fields) => {
  expect(await update([link], read, edit(fields))).toStrictEqual([{ ...link, ...fields }]);
});

test("a copy does not store a field that only some items compute", async () => {
  const stored = [{ name: "a", label: "A" }, { size: 1 }, { name: "b" }];
  const read = labeled(({ name }) => name ?? "none");
  expect(await update(stored, read, edit({ name: "c" }))).toEqual(edit({ name: "c" })(stored));
});

test.each([
  ["a threshold", ({ size }) => size > 100, { size: 200 }],
  ["a field that was absent", ({ title }) => title ?? "none", { title: "t" }],
])("refuses a copy whose default turns out to depend on %s", async (_, labelOf, fields) => {
  const read = labeled(labelOf);
  await expect(update([link], read, edit(fields))).rejects.toThrow(/0\.label: .*copied.*asStored/);
  const inPlace = (items) => items.map((item) => Object.assign(item, fields));
  expect(await update([link], read, inPlace)).toEqual([{ ...link, ...fields }]);
});

test("stores a copy whose default is a time that has passed meanwhile", async () => {
  let now = 0;
  const tick = (items) => edit({ size: ++now + 1 })(items);
  const read = labeled(() => now);
  expect(await update([link], read, tick)).toEqual([{ ...link, size: 2, label: 0 }]);
});

test.each([
  ["accepts anything", red],
  ["throws for other values", checked(hasKinds, red)],
  ["sorts", (items) => red(items).sort((one, other) => other.on - one.on)],
  ["filters", (items) => red(items).filter(({ kind }) => kind === "link")],
])("removes an item with a constant default by deep equality if the schema %s", async (_, read) => {
  const stored = [link, { ...link, on: false, label: "blue" }];
  const remove = (items) => items.filter((item) => !isDeepStrictEqual(item, red(stored)[0]));
  expect(await update(stored, read, remove)).toEqual([stored[1]]);
});

test("a computed field puts no marks on another array", async () => {
  const read = ({ links, tags }) => ({ links: byName(links), tags: red(tags) });
  const next = await update({ links: [link], tags: [{ ...link }] }, read, ({ links, tags }) => ({
    links: edit({ name: "new" })(links),
    tags: tags.filter((tag) => !isDeepStrictEqual(tag, { ...link, label: "red" })),
  }));
  expect(next).toEqual({ links: [{ ...link, name: "new" }], tags: [] });
});

test("an asynchronous refinement gets no made-up values", async () => {
  const seen = new Set();
  const name = z.string().refine(async (given) => seen.add(given));
  const schema = z.array(z.object({ name, label: z.string().default("red") }));
  const remove = (items) =>
    items.filter((item) => !isDeepStrictEqual(item, { name: "a", label: "red" }));
  const { next } = await applyUpdate("k", [{ name: "a" }, { name: "b" }], schema, remove);
  expect(next).toEqual([{ name: "b" }]);
  expect([...seen]).toEqual(["a", "b"]);
});

test("refuses a copy with a stale field that an asynchronous schema has computed", async () => {
  const schema = { "~standard": { validate: async (items) => ({ value: byName(items) }) } };
  const rename = applyUpdate("k", [link], schema, edit({ name: "new" }));
  await expect(rename).rejects.toThrow(/0\.label: .*copied.*asStored/);
});

test("the number of probes does not grow with the items or their fields", async () => {
  const stored = Array.from({ length: 1000 }, (_, at) => ({ n: at, [`field${at}`]: "a" }));
  const countReads = async (isValid) => {
    let reads = 0;
    const read = checked((items) => ++reads && isValid(items), red);
    await update(stored, read, (items) => items);
    return reads;
  };
  const otherReads = (await countReads(() => true)) - 1;
  expect(otherReads).toBeLessThanOrEqual(3);
  const isUnchanged = (items) =>
    items.every((item, at) => item.n === at && item[`field${at}`] === "a");
  expect(await countReads(isUnchanged)).toBe(otherReads + VARIATIONS_MAX);
});
