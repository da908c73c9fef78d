/** `SpanSet` agrees with a plain list of spans. */
import { expect, test } from "bun:test";
import { SpanSet } from "../../src/model/span-set";
import { isWithin, overlaps } from "../../src/model/txn";
import type { Key } from "../../src/model/types";

const KEYS = ["", "a", "a\0", "b", "\xff"] as Key[];
const SPANS = KEYS.flatMap((key) => [null, ...KEYS].map((end) => ({ key, end })));

test("finds keys and overlaps after any two spans", () => {
  const wrong: unknown[] = [];
  for (const added of SPANS.flatMap((one) => SPANS.map((other) => [one, other]))) {
    const set = new SpanSet();
    for (const span of added) set.add(span);
    const has = (key: Key) => added.some((span) => isWithin(key, span));
    for (const key of KEYS) if (set.has(key) !== has(key)) wrong.push({ added, key });
    for (const span of SPANS) {
      const first = set.firstIn(span);
      const isRight =
        first === null
          ? !added.some((one) => overlaps(one, span))
          : has(first) && isWithin(first, span);
      if (!isRight) wrong.push({ added, span });
    }
  }
  expect(wrong).toEqual([]);
});

test("finds single keys that were added before and after the lookup of a range", () => {
  const set = new SpanSet();
  const [a, b, c] = ["a", "b", "c"] as [Key, Key, Key];
  set.add({ key: b, end: null });
  expect(set.firstIn({ key: a, end: c })).toBe(b);
  set.add({ key: a, end: null });
  expect([a, b, c].map((key) => set.has(key))).toEqual([true, true, false]);
  const inside = set.split({ key: a, end: c }).filter(({ isInside }) => isInside);
  expect(inside.map(({ span }) => span.key)).toEqual([a, b]);
});
