/** In `update`, a hidden field never changes its owner, and never disappears silently. */
import { expect, test } from "bun:test";
import { storable } from "../../../src/client/arguments/storable";
import { applyUpdate } from "../../../src/client/keys/update";
import { seededRandom } from "../../support/seeded-random";

const schemaOf = (read) => ({ "~standard": { validate: (stored) => ({ value: read(stored) }) } });
const revive = (value, reviver) => JSON.parse(JSON.stringify(value), reviver);
const hide = (value) => revive(value, (name, part) => (name === "secret" ? undefined : part));
const update = async (stored, change, read = hide) =>
  (await applyUpdate("k", stored, schemaOf(read), change)).next;
const finish = (item) => ({ ...item, done: true });
const renumber = (all) => all.slice(1).map((item, at) => ({ ...item, id: at + 1 }));
const [ann, bob] = ["ann", "bob"].map((name) => ({ name, secret: name }));
const [one, two] = [1, 2].map((id) => ({ id, secret: id }));

test.each([
  ["a copy with another id", [one], ([old]) => [{ ...old, id: 3 }], [{ id: 3 }]],
  ["a field with another id", { a: one }, () => ({ a: { id: 3 } }), { a: { id: 3 } }],
  ["a copy beside its original", [ann], ([old]) => [{ ...old }, old], [hide(ann), ann]],
  [
    "a copy that equals another item",
    [ann, bob],
    ([old]) => [{ ...old, name: "bob" }],
    [{ ...ann, name: "bob" }],
  ],
  ["a replacement that sets all hidden fields", { a: ann }, () => ({ a: bob }), { a: bob }],
  [
    "an object with other fields beside a removed one",
    { ann, bob },
    (all) => ({ bob: all.bob, log: { text: "x" } }),
    { bob, log: { text: "x" } },
  ],
  [
    "a removal beside copies in another array",
    { a: [ann], b: [hide(bob)] },
    ({ b }) => ({ a: [], b: b.map(finish) }),
    { a: [], b: [finish(hide(bob))] },
  ],
  [
    "a copy in the place of its moved original",
    { a: ann },
    ({ a }) => ({ a: finish(a), b: a }),
    { a: finish(ann), b: ann },
  ],
  [
    "a value that keeps its last version",
    ann,
    (old) => ({ ...old, last: old }),
    { ...ann, last: ann },
  ],
  [
    "a copy with an id in another array",
    { a: [one] },
    ({ a }) => ({ b: a.map(finish) }),
    { b: [finish(one)] },
  ],
  [
    "a copy in another array beside its original",
    { a: [one] },
    ({ a }) => ({ a, b: a.map(finish) }),
    { a: [one], b: [finish(hide(one))] },
  ],
  [
    "an order with the id of a removed user",
    { users: [{ ...one, name: "ann" }], orders: [] },
    () => ({ users: [], orders: [{ id: 1, total: 2 }] }),
    { users: [], orders: [{ id: 1, total: 2 }] },
  ],
  ["swapped fields", { a: ann, b: bob }, ({ a, b }) => ({ a: b, b: a }), { a: bob, b: ann }],
  ["regrouped rows", [[ann], [bob, one]], ([[a], [b]]) => [[a, b]], [[ann, bob]]],
  [
    "a reference to a removed item",
    { a: [{ ...ann, id: 1 }] },
    () => ({ b: { id: 1 } }),
    { b: { id: 1 } },
  ],
])("stores %s", async (_, stored, change, expected) => {
  expect(await update(stored, change)).toStrictEqual(expected);
});

test.each([
  ["a replaced item", { a: [ann] }, () => ({ a: [{ name: "cy" }] }), "a.0"],
  ["a replaced field", { a: ann }, () => ({ a: { name: "cy" } }), "a"],
  ["a replaced parent", { a: { n: 1, ann } }, () => ({ a: { n: 2, ann: hide(ann) } }), "a.ann"],
  [
    "a replaced parent that has only objects",
    { a: { profile: { n: 1 }, rights: { secret: 1 } } },
    () => ({ a: { profile: { n: 2 }, rights: {} } }),
    "a.rights",
  ],
  ["renumbered copies", [one, two], renumber, "0"],
  ["a renumbered copy without hidden fields", [one, { id: 2 }], renumber, "0"],
  [
    "a renumbered copy in a record",
    { 1: one, 2: { id: 2 } },
    (all) => ({ 1: { ...all[2], id: 1 } }),
    "1",
  ],
  [
    "a changed clone elsewhere",
    { a: [ann] },
    ({ a }) => ({ b: structuredClone(a).map(finish) }),
    "b.0",
  ],
  [
    "a possible clone beside an original",
    { ann, bob },
    (all) => ({ bob: all.bob, cy: { name: "cy" } }),
    "cy",
  ],
  ["two copies", [ann], ([old]) => [finish(old), finish(old)], "0"],
  ["merged items", [ann, bob], ([a, b]) => [finish({ ...a, ...b })], "0"],
  ["a copy without an id in another array", { a: [ann] }, ({ a }) => ({ b: a.map(finish) }), "b.0"],
  ["a clone with an id in another array", { a: [one] }, ({ a }) => ({ b: hide(a) }), "b.0"],
  [
    "copies in two other arrays",
    { a: [one] },
    ({ a }) => ({ b: a.map(finish), c: a.map(finish) }),
    "b.0",
  ],
  [
    "a moved copy beside a clone",
    { a: [one] },
    ({ a }) => ({ b: a.map(finish), c: hide(a) }),
    "b.0",
  ],
  ["an item that equals a moved one", { a: [ann] }, ({ a }) => ({ a: [hide(ann)], b: a }), "a.0"],
  [
    "an item that equals the original of a moved copy",
    { a: [ann, bob] },
    ({ a }) => ({ a: [a[1], hide(ann)], b: [finish(a[0])] }),
    "a.1",
  ],
  ["a field that equals a moved one", { a: ann }, ({ a }) => ({ a: hide(ann), b: a }), "a"],
  ["a changed item with toJSON", [ann], ([old]) => [{ toJSON: () => finish(old) }], "0"],
])("refuses %s", async (_, stored, change, path) => {
  await expect(update(stored, change)).rejects.toThrow(`: ${path}: it is unclear`);
});

test("refuses a copy of a nested object as the whole value", async () => {
  const popped = update({ ...ann, next: bob }, ({ next }) => finish(next));
  await expect(popped).rejects.toThrow("was not updated: it is unclear");
});

test("items that the schema converts and sorts change only if nothing is lost", async () => {
  const sorted = (convert) => (all) =>
    all.map(({ id }) => ({ id: convert(id) })).sort((a, b) => a.id - b.id);
  const drop = (all) => all.slice(1);
  await expect(update([two, one], drop, sorted(String))).rejects.toThrow("rearranges");
  expect(await update(hide([two, one]), drop, sorted(String))).toEqual([{ id: "2" }]);
  await expect(
    update(
      hide([two, one]),
      drop,
      sorted((id) => id * 100),
    ),
  ).rejects.toThrow("unclear");
});

test("a copy in another field or with another id is not converted twice", async () => {
  const cents = (value) => revive(value, (name, part) => (name === "price" ? part * 100 : part));
  const moved = update({ a: [{ price: 1 }] }, ({ a }) => ({ b: a.map(finish) }), cents);
  await expect(moved).rejects.toThrow("b.0.price: it is unclear");
  const renamed = update([{ id: 1, price: 1 }], ([old]) => [{ ...old, id: 2 }], cents);
  await expect(renamed).rejects.toThrow("0.price: it is unclear");
});

test("equal items that the schema reorders can only be changed alike", async () => {
  const stored = [ann, { ...ann, secret: 2 }, bob];
  const reversed = (all) => hide(all).reverse();
  expect(await update(stored, (all) => all.map(finish), reversed)).toEqual(stored.map(finish));
  await expect(update(stored, (all) => all.slice(0, 2), reversed)).rejects.toThrow("rearranges");
});

test("marks reach no unrelated array, record, other call or result", async () => {
  const stored = { list: [{ id: 1 }, { text: "x" }], record: { ann } };
  const leaked = [];
  const { output } = await applyUpdate("k", stored, schemaOf(hide), (value) => {
    expect(value.list).toStrictEqual(hide(stored.list));
    expect(Reflect.ownKeys(value.record)).toEqual(["ann"]);
    expect(storable(value)).toStrictEqual(hide(stored));
    leaked.push(value.record.ann, finish(value.record.ann));
    return { ...value, record: { ann: leaked[1] } };
  });
  expect([...leaked, output.record.ann].flatMap(Object.getOwnPropertySymbols)).toEqual([]);
});

/** Each layout builds a document from two lists, and edits them as a program would. */
const LAYOUTS = [
  [([a, b]) => ({ a, b }), ({ a, b }) => [a, b], (old, [a, b]) => ({ ...old, a, b })],
  [(rows) => ({ rows }), ({ rows }) => rows, (old, rows) => ({ ...old, rows })],
  [
    (lists) => lists.map((list, at) => ({ title: "t", list, secret: `group ${at}` })),
    (groups) => groups.map(({ list }) => list),
    (groups, lists) => groups.map((group, at) => ({ ...group, list: lists[at] })),
  ],
];
const EVERYDAY_EDITS = [
  ([a, b], at) => [a.filter((_, index) => index !== at), b],
  ([a, b]) => [a.toSorted((x, y) => x.name.localeCompare(y.name)), b.toReversed()],
  (lists) => lists.map((list) => list.map(finish)),
  ([a, b], at) => [a.map((item, index) => (index === at ? { ...item, name: "x" } : item)), b],
  ([a, b]) => [a, b.map((item) => ({ ...item, inner: finish(item.inner) }))],
  (lists, at) => {
    if (!Object.isFrozen(lists[0][at])) lists[0][at].name = "y";
    return lists;
  },
];
const OTHER_EDITS = [
  (lists) => structuredClone(lists),
  ([a, b]) => [a.slice(1), [...b, ...a.slice(0, 1)]],
  ([a, b]) => [b, a],
  ([a, b], _, fresh) => [[...a.slice(1), structuredClone(fresh)], b],
];

test("random edits have the same effect through a schema as on the stored value", async () => {
  const { below, pick } = seededRandom();
  const counts = { stored: 0, refused: 0 };
  for (let round = 0; round < 400; round++) {
    const [hasIds, converts, sorts, freezes, isEveryday] = Array.from({ length: 5 }, () =>
      below(2),
    );
    let serial = 0;
    const secret = () => below(4) > 0 && { secret: serial++ };
    const visible = (name) => ({
      ...(hasIds && { id: serial++ }),
      // Clones of equal items cannot be told apart, and neither can equal items after sorting.
      rank: isEveryday && !sorts ? 0 : below(9) * 100 + serial++,
      name,
      price: 1 + below(2),
      inner: { n: 0 },
    });
    const item = () => ({
      ...visible(pick(["x", "y"])),
      inner: { n: 0, ...secret() },
      ...secret(),
    });
    const lists = [0, 1].map(() => Array.from({ length: below(5) }, item));
    const [build, listsOf, rebuild] = pick(LAYOUTS);
    const sort = (part) => (sorts && part[0]?.name ? part.sort((a, b) => a.rank - b.rank) : part);
    const view = (value, convert = (_, part) => part) =>
      revive(value, (name, part) =>
        (freezes ? Object.freeze : (same) => same)(sort(convert(name, part))),
      );
    const read = (value) =>
      view(hide(value), (name, part) =>
        converts && /^(id|price)$/.test(name) ? `#${part}` : part,
      );
    const edits = isEveryday ? EVERYDAY_EDITS : [...EVERYDAY_EDITS, ...OTHER_EDITS];
    const steps = Array.from({ length: 1 + below(3) }, () => [
      pick(edits),
      below(3),
      visible("new"),
    ]);
    const change = (value) =>
      rebuild(
        value,
        steps.reduce((all, [edit, at, fresh]) => edit(all, at, fresh), listsOf(value)),
      );
    const stored = build(lists);
    const label = `round ${round}: ${JSON.stringify(stored)} ${steps.join("\n")}`;
    const next = await update(stored, change, read).catch((error) => error);
    counts[next instanceof Error ? "refused" : "stored"]++;
    if (next instanceof Error) expect([next.code, isEveryday], label).toEqual(["invalid_value", 0]);
    else expect(view(next), label).toEqual(view(change(view(stored))));
  }
  expect(counts.stored).toBeGreaterThan(320);
  expect(counts.refused).toBeGreaterThan(0);
});

test("stores the returned items after one of two equal outputs was removed", async () => {
  const read = (roles) => roles.map((role) => (role === "admin" ? "read" : role));
  const stored = ["admin", "read", "write"];
  expect(await update(stored, (roles) => roles.slice(1), read)).toEqual(["read", "write"]);
  expect(await update(stored, (roles) => roles.slice(0, 2), read)).toEqual(["admin", "read"]);
});

test("refuses a new item that shares hidden fields with its template", async () => {
  const stored = [{ id: 1, prefs: ann }];
  await expect(update(stored, ([old]) => [old, { ...old, id: 2 }])).rejects.toThrow(
    "copy that item with structuredClone",
  );
  const cloned = await update(stored, ([old]) => [old, { ...structuredClone(old), id: 2 }]);
  expect(cloned).toEqual([...stored, { id: 2, prefs: hide(ann) }]);
});

test("refuses a copy whose id differs from the hidden one", async () => {
  const read = (all) => all.map(({ name }) => ({ name }));
  const replace = ([old]) => [{ ...old, id: 3, name: "eve" }];
  await expect(update([{ ...ann, id: 1 }], replace, read)).rejects.toThrow("it is unclear");
});
