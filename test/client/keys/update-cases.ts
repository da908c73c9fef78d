/** Generates updates of two lists whose schema hides, converts and adds fields. */
import { isDeepStrictEqual } from "node:util";

/** Each field has the stored values to draw from, and its conversion. */
const FIELDS = {
  secret: [["s1", "s2", undefined], () => undefined],
  state: [["open", "sent", "refunded", null], (state) => (state === "sent" ? state : "open")],
  due: [["2024-05-01T12:00:00+02:00", "2024-05-02T10:00:00.000Z"], (due) => new Date(due)],
  size: [[1, "2", "1.50"], Number],
  created: [["2024-05-03T10:00:00.000Z"], (created) => new Date(created)],
  count: [[3, "4"], Number],
  email: [["a@b.c", " A@b.c "], (email) => email.trim().toLowerCase()],
  role: [["writer", undefined], (role = "reader") => role],
};
const LOSSY_FIELDS = ["secret", "state", "due", "size"];
export const json = (value) => JSON.parse(JSON.stringify(value));
const COPIES = {
  original: (item) => item,
  spread: (item) => ({ ...item }),
  clone: (item) => structuredClone(item),
  json,
};
const bump = (item) => Object.assign(item, { edits: item.edits + 1 });

/** Each edit gets the lists, a way to copy an item, and the first item as `get` returns it. */
const EDITS = {
  change: ({ a, b }, copy) => ({ a: a.map((item, at) => (at ? item : bump(copy(item)))), b }),
  changeAll: ({ a, b }, copy) => ({ a, b: b.map((item) => bump(copy(item))) }),
  reverse: ({ a, b }, copy) => ({ a: a.map(copy).reverse(), b }),
  move: ({ a, b }, copy) => ({
    a: a.slice(1),
    b: [...b, ...a.slice(0, 1).map((item) => bump(copy(item)))],
  }),
  remove: ({ a, b }) => ({ a: a.slice(0, -1), b }),
  removeEqual: ({ a, b }, _, first) => ({
    a: a.filter((one) => !isDeepStrictEqual(one, first)),
    b,
  }),
};

export function drawCase({ below, pick }) {
  const names = Object.keys(FIELDS).filter(() => below(3) === 0);
  const [hasIds, isNested, copy] = [below(2) === 0, below(3) === 0, pick(Object.keys(COPIES))];
  const fields = (valueOfField) =>
    Object.fromEntries(
      names.map((name) => [name, valueOfField(name)]).filter(([, value]) => value !== undefined),
    );
  const wrap = (all) => (isNested ? { rows: [all] } : all);
  const fieldsOf = (item) => (isNested ? item.rows[0] : item);
  let serial = 0;
  const item = () => ({
    [hasIds ? "id" : "name"]: serial++,
    edits: 0,
    ...wrap(fields((name) => pick(FIELDS[name][0]))),
  });
  const readItem = (stored) => {
    const { secret: _, ...visible } = stored;
    return { ...visible, ...wrap(fields((name) => FIELDS[name][1](fieldsOf(stored)[name]))) };
  };
  const read = ({ a, b }) => ({ a: a.map(readItem), b: b.map(readItem) });
  const list = () => Array.from({ length: 1 + below(3) }, item);
  const stored = { a: list(), b: list() };
  const edits = Array.from({ length: 1 + below(2) }, () => pick(Object.keys(EDITS)));
  const editFrom = (first) => (value) =>
    edits.reduce((lists, edit) => EDITS[edit](lists, COPIES[copy], first), value);
  const change = editFrom(read(stored).a[0]);
  // Marks defeat deep equality in an array with hidden or converted data, and in similar ones.
  const hasMarks = names.some((name) => name !== "role" && name !== "created");
  if (hasMarks && edits.includes("removeEqual")) return drawCase({ below, pick });
  const isClone = copy === "clone" || copy === "json";
  const order = json(change(read(stored)));
  const keyOf = (one) => one.id ?? one.name;
  const sources = new Map([...stored.a, ...stored.b].map((one) => [keyOf(one), one]));
  const expected = (all) => all.map((one) => ({ ...sources.get(keyOf(one)), edits: one.edits }));
  /** Applies the conversions that an edited clone may store. A copy without a mark is a clone. */
  const normalize = (one) => {
    const copied = json(one);
    const all = fieldsOf(copied);
    for (const name of names) {
      if (name === "role" ? copy === "original" : !isClone && !isMoveWithoutId) continue;
      const isHarmless = name === "size" ? all.size === "2" : !LOSSY_FIELDS.includes(name);
      if (isHarmless) all[name] = FIELDS[name][1](all[name]);
    }
    return json(copied);
  };
  const isAtStake = names.some((name) => LOSSY_FIELDS.includes(name));
  const isMoveWithoutId = copy === "spread" && !hasIds && edits.includes("move");
  return {
    label: `${copy} ${edits} ${JSON.stringify(stored)}`,
    stored,
    schema: { "~standard": { validate: (value) => ({ value: read(value) }) } },
    shape: { hasIds, isNested, names },
    change,
    editFrom,
    expected: { a: expected(order.a), b: expected(order.b) },
    normalize: ({ a, b }) => ({ a: a.map(normalize), b: b.map(normalize) }),
    mayBeRefused: isAtStake && (isClone || isMoveWithoutId),
  };
}
