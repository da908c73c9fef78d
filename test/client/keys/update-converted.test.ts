/** In `update`, a converted field that the function leaves alone keeps its stored value. */
import { expect, spyOn, test } from "bun:test";
import { isDeepStrictEqual } from "node:util";
import { Sources } from "../../../src/client/keys/schema-merge/sources";
import { applyUpdate } from "../../../src/client/keys/update";
import { seededRandom } from "../../support/seeded-random";
import { drawCase, json } from "./update-cases";

const update = async (stored, validate, change) =>
  (await applyUpdate("k", stored, { "~standard": { validate } }, change)).next;
const converting = (convert) => (items) => ({
  value: items.map(({ n, field }) => ({ n, field: convert(field) })),
});
const editClone = (clone) => (items) => clone(items).map((item) => ({ ...item, n: 2 }));
const toDate = (text) => new Date(text);

test.each([
  ["a caught value", "refunded", () => "open"],
  ["a value caught as undefined", "refunded", () => undefined],
  ["a value caught as an object", "none", () => ({ city: "" })],
  ["null replaced by a default", null, () => 0],
  ["a date with an offset", "2024-05-01T12:00:00+02:00", toDate],
  ["a number with a leading zero", "007", Number],
  [
    "an item of a sorted array",
    ["x", "b"],
    (all) => all.map((one) => one.replace("x", "a")).sort(),
  ],
])("refuses an edited clone that would overwrite %s", async (_, field, convert) => {
  for (const clone of [structuredClone, json]) {
    const updated = update([{ n: 1, field }], converting(convert), editClone(clone));
    await expect(updated).rejects.toThrow(/: 0\.field\S*: the schema's output would overwrite/);
  }
});

test.each([
  ["a default", undefined, () => "open"],
  ["a trimmed text", " Ann ", (text) => text.trim().toLowerCase()],
  ["a coerced number", "7", Number],
  ["a date that the client stored", new Date(0).toJSON(), toDate],
])("stores an edited clone with %s", async (_, field, convert) => {
  const next = await update(
    json([{ n: 1, field }]),
    converting(convert),
    editClone(structuredClone),
  );
  expect(next).toEqual(json([{ n: 2, field: convert(field) }]));
});

test("stores a clone that changes the converted field itself", async () => {
  const validate = converting((state) => (state === "sent" ? state : "open"));
  const sent = [{ n: 1, field: "sent" }];
  expect(await update([{ n: 1, field: "refunded" }], validate, () => sent)).toEqual(sent);
});

test("a copy stores no default that the schema would convert", async () => {
  const validate = converting((price) => (price === undefined ? 5 : price * 100));
  expect(await update([{ n: 1 }], validate, ([item]) => [{ ...item, n: 2 }])).toEqual([{ n: 2 }]);
});

test("a copy keeps its stored position in an array that the schema only sorts", async () => {
  const validate = (items) => ({ value: items.toSorted((one, other) => one.rank - other.rank) });
  const stored = [{ rank: 2 }, { rank: 1 }, { rank: 3 }];
  const next = await update(stored, validate, (items) => items.with(1, { ...items[1], n: 2 }));
  expect(next).toEqual(stored.with(0, { rank: 2, n: 2 }));
});

test("a clone through JSON keeps a field that is read as undefined", async () => {
  const validate = ({ n }) => ({ value: { n, state: undefined } });
  const next = await update({ n: 1, state: "x" }, validate, (old) => ({ ...json(old), n: 2 }));
  expect(next).toEqual({ n: 2, state: "x" });
});

test.each([1, 2])("refuses an edited clone that equals item %d", async (n) => {
  const stored = [
    { n: 1, field: "refunded" },
    { n: 2, field: "open" },
  ];
  const equalize = (items) => json(items).map((item) => ({ ...item, n }));
  await expect(
    update(
      stored,
      converting(() => "open"),
      equalize,
    ),
  ).rejects.toThrow("0: it is unclear");
});

test("stores a moved copy as returned if the other array needs its default", async () => {
  const validate = ({ drafts, posts }) =>
    posts.every(({ tag }) => tag)
      ? { value: { posts, drafts: drafts.map((one) => ({ ...one, by: one.by.trim(), tag: "t" })) } }
      : { issues: [{ message: "a post needs a tag" }] };
  const publish = ({ drafts }) => ({ drafts: [], posts: [{ ...drafts[0] }] });
  const next = await update({ drafts: [{ id: 1, by: " a" }], posts: [] }, validate, publish);
  expect(next.posts).toEqual([{ id: 1, by: "a", tag: "t" }]);
});

test("removes an item by deep equality beside an array with hidden fields", async () => {
  const validate = ({ users, tags }) => ({
    value: {
      users: users.map(({ name, age }) => ({ name, age })),
      tags: tags.map((tag) => ({ color: "red", ...tag })),
    },
  });
  const stored = { users: [{ name: "ann", age: 1, secret: 1 }], tags: [{ name: "x" }] };
  const next = await update(stored, validate, ({ users, tags }) => ({
    users,
    tags: tags.filter((tag) => !isDeepStrictEqual(tag, { name: "x", color: "red" })),
  }));
  expect(next).toEqual({ ...stored, tags: [] });
});

test("refuses to merge values that only the schema makes equal", async () => {
  const validate = (roles) => ({
    value: roles.map((role) => (["read", "write"].includes(role) ? role : "unknown")),
  });
  const stored = ["read", "billing", "audit"];
  const grant = (roles) => [...new Set([...roles, "write"])];
  await expect(update(stored, validate, grant)).rejects.toThrow("would overwrite");
  expect(await update(stored, validate, (all) => [...all, "write"])).toEqual([...stored, "write"]);
  expect(await update(["billing"], validate, grant)).toEqual(["billing", "write"]);
});

test("the refusal of a capped list names both readings and asStored", async () => {
  const events = [1, 2, 3].map((n) => ({ n, field: n === 1 ? "refunded" : "open" }));
  const append = (all) => [...all, { n: 4, field: "open" }].slice(-3);
  const validate = converting(() => "open");
  await expect(update(events, validate, append)).rejects.toThrow(/a clone.*a new item.*asStored/);
});

test("refuses a clone that gains an id and would overwrite a value", async () => {
  const validate = converting(() => "open");
  const identify = ([item]) => [{ ...json(item), id: 1 }];
  const updated = update([{ n: 1, field: "refunded" }], validate, identify);
  await expect(updated).rejects.toThrow("would overwrite");
});

test("replacing 1,000 items by items with ids takes linear work", async () => {
  const countChecks = async (length) => {
    using check = spyOn(Sources.prototype, "containsLossy");
    const stored = Array.from({ length }, (_, n) => ({ n, field: n }));
    const items = stored.map(({ n }) => ({ id: n, n, field: length + n }));
    expect(await update(stored, converting(toDate), () => items)).toEqual(items);
    return check.mock.calls.length;
  };
  const few = await countChecks(100);
  expect(few).toBeGreaterThan(0);
  expect(await countChecks(1000)).toBeLessThan(few * 11);
});

test("random edits change no field that the function leaves alone", async () => {
  const random = seededRandom();
  let refused = 0;
  for (let round = 0; round < 600; round++) {
    const { label, stored, schema, change, expected, normalize, mayBeRefused } = drawCase(random);
    const result = await applyUpdate("k", stored, schema, change).catch((error) => error);
    if (result instanceof Error) {
      refused++;
      expect([result.code, mayBeRefused], label).toEqual(["invalid_value", true]);
    } else expect(normalize(result.next), label).toEqual(normalize(expected));
  }
  expect(refused).toBeGreaterThan(0);
  expect(refused).toBeLessThan(200);
});
