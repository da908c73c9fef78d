/**
 * Generates edits of two lists whose schema hides, adds, converts and replaces fields, and checks
 * what `update` stores. The reference runs the same edit on the schema's output, and follows each
 * copy back to its stored item.
 */
import { isDeepStrictEqual } from "node:util";
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import { applyUpdate } from "../../../../src/client/keys/update";

export const json = (value) => JSON.parse(JSON.stringify(value));
const toDate = (text) => new Date(text);
const toCents = (price) => price * 100;
const toState = (state) => (state === "sent" ? state : "open");
const toEmail = (email) => email.trim().toLowerCase();

/** The values that another program may have stored. No schema knows `secret`. */
const STORED = {
  secret: ["s1", "s2", undefined],
  state: ["open", "open", "sent", "sent", "sent", "refunded"],
  due: ["2024-05-01T12:00:00+02:00", "2024-05-01T10:00:00.000Z", "2024-05-02T10:00:00Z"],
  size: [1, "2", "1.50"],
  email: ["a@b.c", " A@b.c ", "D@e.f"],
  role: ["writer", "reader", undefined],
  price: [1, 2, 100],
};

const LIBRARIES = {
  Zod: {
    object: (fields) => z.object(fields),
    array: (item) => z.array(item),
    number: z.number(),
    state: z.enum(["open", "sent"]).catch("open"),
    due: z.coerce.date(),
    size: z.coerce.number(),
    email: z.string().trim().toLowerCase(),
    role: z.string().default("reader"),
    price: z.number().transform(toCents),
  },
  Valibot: {
    object: (fields) => v.object(fields),
    array: (item) => v.array(item),
    number: v.number(),
    state: v.fallback(v.picklist(["open", "sent"]), "open"),
    due: v.pipe(v.string(), v.transform(toDate)),
    size: v.pipe(v.union([v.string(), v.number()]), v.transform(Number)),
    email: v.pipe(v.string(), v.trim(), v.toLowerCase()),
    role: v.optional(v.string(), "reader"),
    price: v.pipe(v.number(), v.transform(toCents)),
  },
  ArkType: {
    object: (fields) => type({ "+": "delete", ...fields }),
    array: (item) => item.array(),
    number: "number",
    state: type("unknown").pipe(toState),
    due: "string.date.parse",
    size: type("string | number").pipe((size) => Number(size)),
    email: type("string").pipe(toEmail),
    role: "string = 'reader'",
    price: type("number").pipe(toCents),
  },
};

const COPIES = {
  original: (item) => item,
  spread: (item) => ({ ...item }),
  deepSpread: (item) => ({ ...item, ...(item.rows && { rows: [{ ...item.rows[0] }] }) }),
  rebuild: (item) => Object.fromEntries(Object.entries(item)),
  clone: (item) => structuredClone(item),
  json,
};

const first = (list, change) => list.map((item, at) => (at === 0 ? change(item) : item));

/** Each edit gets the lists and the tools of `toolsFor`. */
const EDITS = {
  change: ({ a, b }, { bump }) => ({ a: first(a, bump), b }),
  changeAll: ({ a, b }, { bump }) => ({ a, b: b.map(bump) }),
  stamp: ({ a, b }, { copy, now }) => ({
    a: first(a, (item) => Object.assign(copy(item), { time: now() })),
    b,
  }),
  reverse: ({ a, b }, { copy }) => ({ a: a.map(copy).reverse(), b }),
  move: ({ a, b }, { bump }) => ({ a: a.slice(1), b: [...b, ...a.slice(0, 1).map(bump)] }),
  swap: ({ a, b }) => ({ a: b, b: a }),
  remove: ({ a, b }) => ({ a: a.slice(0, -1), b }),
  append: ({ a, b }, { create }) => ({ a: [...a, create()], b }),
  replace: ({ a, b }, { create }) => ({ a: first(a, create), b }),
  removeEqual: ({ a, b }, { isFirst }) => ({ a: a.filter((item) => !isFirst(item)), b }),
  changeEqual: ({ a, b }, { bump, isFirst }) => ({
    a: a.map((item) => (isFirst(item) ? bump(item) : item)),
    b,
  }),
  replaceEqual: ({ a, b }, { copy, create, isFirst }) => ({
    a: a.map((item) => (isFirst(item) ? create() : copy(item))),
    b,
  }),
  reopen: ({ a, b }, { write }) => ({
    a: first(
      a,
      write("state", () => "open"),
    ),
    b,
  }),
  addCents: ({ a, b }, { write }) => ({
    a: first(
      a,
      write("price", (old) => old + 7),
    ),
    b,
  }),
};

export function drawCase({ below, pick }, library) {
  const names = Object.keys(STORED).filter((name) => below(name === "secret" ? 2 : 3) === 0);
  // Without a serial number, items can look equal.
  const serialName = pick(["id", "name", "group"]);
  const isNested = below(3) === 0;
  const { array, number, object, ...schemas } = LIBRARIES[library];
  const known = names.filter((name) => name !== "secret");
  const fields = { n: number, ...Object.fromEntries(known.map((name) => [name, schemas[name]])) };
  const own = { [serialName]: number, edits: number, time: number };
  const Item = object({ ...own, ...(isNested ? { rows: array(object(fields)) } : fields) });
  let serial = 0;
  const item = () => {
    const drawn = { n: 0, ...Object.fromEntries(names.map((name) => [name, pick(STORED[name])])) };
    const head = { [serialName]: serialName === "group" ? 0 : serial++, edits: 0, time: 0 };
    return json({ ...head, ...(isNested ? { rows: [drawn] } : drawn) });
  };
  const list = () => Array.from({ length: 1 + below(3) }, item);
  return {
    schema: object({ a: array(Item), b: array(Item) }),
    stored: { a: list(), b: list() },
    fresh: JSON.stringify({ ...item(), edits: 50 }, (name, part) =>
      name === "secret" ? undefined : part,
    ),
    copy: pick(Object.keys(COPIES)),
    edits: Array.from({ length: 1 + below(3) }, () => pick(Object.keys(EDITS))),
  };
}

export const edit = ({ edits }, lists, tools) =>
  edits.reduce((all, name) => EDITS[name](all, tools), lists);

const fieldsOf = (item) => item.rows?.[0] ?? item;

/** `sources` maps each item and copy to its stored item, with the fields that were written. */
export function toolsFor({ copy: how, fresh }, firstRead, now, sources = new Map()) {
  const copy = (item) => {
    const copied = COPIES[how](item);
    sources.set(copied, sources.get(item));
    return copied;
  };
  const create = () => {
    const item = JSON.parse(fresh);
    sources.set(item, { stored: JSON.parse(fresh), isNew: true });
    return item;
  };
  const write = (name, change) => (item) => {
    if (!(name in fieldsOf(item))) return item;
    const copied = copy(item);
    fieldsOf(copied)[name] = change(fieldsOf(copied)[name]);
    sources.set(copied, { ...sources.get(item), [name]: fieldsOf(copied)[name] });
    return copied;
  };
  const bump = (item) => Object.assign(copy(item), { edits: item.edits + 1 });
  return { bump, copy, create, now, write, isFirst: (item) => isDeepStrictEqual(item, firstRead) };
}

/** Whether `actual` is the stored form of `wanted`, which came from `source`. */
function isRight(actual, wanted, source, read) {
  const [got, was] = [fieldsOf(actual), fieldsOf(source.stored)];
  const isSameField = (name) => {
    // A written price is in cents, and cannot be stored as it is.
    if (name in source) return name === "state" && got.state === source.state;
    if (name === "role") return (got.role ?? "reader") === (was.role ?? "reader");
    // A new item may be spelled as the one that it replaces.
    if (!source.isNew || name === "secret") return got[name] === was[name];
    const values = [got[name], was[name]].map((value) => read(name, value));
    return isDeepStrictEqual(...values) || (name === "price" && toCents(got.price) === was.price);
  };
  const isSameHead = ["id", "name", "edits", "time"].every((name) => actual[name] === wanted[name]);
  return isSameHead && Object.keys(STORED).every(isSameField);
}

const READERS = { state: toState, due: toDate, size: Number, email: toEmail, price: toCents };
const readField = (name, value) => value && json(READERS[name](value));

/** Runs one edit, and returns its label and whether it was "right", "refused" or "wrong". */
export async function tryEdit(random, library) {
  const drawn = drawCase(random, library);
  const { copy, edits, schema, stored } = drawn;
  const read = async () => (await schema["~standard"].validate(json(stored))).value;
  const firstRead = (await read()).a[0];
  // Each run writes another time, and the last one counts.
  let runs = 0;
  const change = (lists) => {
    const time = ++runs;
    return edit(
      drawn,
      lists,
      toolsFor(drawn, firstRead, () => time),
    );
  };
  const result = await applyUpdate("k", json(stored), schema, change).catch((error) => error);
  const label = JSON.stringify({ library, copy, edits, stored, result });
  if (result instanceof Error) {
    return { label, copy, outcome: result.code === "invalid_value" ? "refused" : "wrong" };
  }
  const lists = await read();
  const sources = new Map(
    ["a", "b"].flatMap((name) =>
      lists[name].map((item, at) => [item, { stored: stored[name][at] }]),
    ),
  );
  const wanted = edit(
    drawn,
    lists,
    toolsFor(drawn, firstRead, () => runs, sources),
  );
  const isRightList = (name) =>
    result.next[name].length === wanted[name].length &&
    wanted[name].every((item, at) =>
      isRight(result.next[name][at], item, sources.get(item), readField),
    );
  return { label, copy, outcome: isRightList("a") && isRightList("b") ? "right" : "wrong" };
}

export const LIBRARY_NAMES = Object.keys(LIBRARIES);
