import { expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import type { Key } from "../../../src/model/types";
import { SortedKeys } from "../../../src/store/kv/sorted-keys";
import { randomFrom, type SeededRandom, seededRandom } from "../../seeded-random";

const inOrder = (keys: Iterable<Key>) => [...keys].sort();

const LETTERS = ["a", "b", "\u0000", "é", "\uD7FF", "\uE000", "\uFFFF", "😀", "\u{10FFFF}"];

/** Keys from a small alphabet, so that many share a prefix. */
const drawing =
  ({ below, pick }: SeededRandom) =>
  () =>
    textToKey(Array.from({ length: below(6) }, () => pick(LETTERS)).join(""));

/** Assigns a unique ID to each key. */
const ids = new Map<Key, number>();
const keysById: Key[] = [];
function idOf(key: Key): number {
  const id = ids.get(key) ?? keysById.push(key) - 1;
  ids.set(key, id);
  return id;
}

const all = (sorted: SortedKeys) => [...sorted.runs()].flat().map((id) => keysById[id]);
const add = (sorted: SortedKeys, key: Key) => sorted.add(key, idOf(key));
const append = (sorted: SortedKeys, keys: Key[]) => sorted.append(keys, keys.map(idOf));

test("SortedKeys stays sorted as arbitrary keys are added and deleted", () => {
  const seeds = seededRandom("sorted keys");
  for (let round = 0; round < 30; round++) {
    const random = randomFrom(seeds.below(2 ** 31));
    const draw = drawing(random);
    const keys = new Set<Key>();
    const sorted = new SortedKeys();
    for (let step = 0; step < 600; step++) {
      const key = draw();
      if (keys.delete(key)) sorted.delete(key);
      else {
        keys.add(key);
        add(sorted, key);
      }
    }
    expect(all(sorted)).toEqual(inOrder(keys));
    for (let count = 0; count < 20; count++) {
      const start = draw();
      const behind = inOrder(keys).filter((key) => key >= start);
      expect([...sorted.from(start)]).toEqual(behind.map((key) => [key, idOf(key)]));
    }
  }
});

test("SortedKeys appends batches after the existing keys", () => {
  const random = seededRandom("rows of sorted keys");
  const draw = drawing(random);
  const keys = inOrder(new Set(Array.from({ length: 3_000 }, draw)));
  const sorted = new SortedKeys();
  for (let from = 0; from < keys.length; ) {
    const row = keys.slice(from, from + 1 + random.below(700));
    append(sorted, row);
    from += row.length;
  }
  append(sorted, []);
  expect(all(sorted)).toEqual(keys);
  const [first] = keys;
  if (first === undefined) throw new Error("no key was drawn");
  sorted.delete(first);
  const last = textToKey("😀😀😀");
  add(sorted, last);
  expect(all(sorted)).toEqual(inOrder(new Set([...keys.slice(1), last])));
});

test("SortedKeys collects each batch lazily", () => {
  const sorted = new SortedKeys();
  append(
    sorted,
    Array.from({ length: 1_000 }, (_, at) => textToKey(String(at).padStart(4, "0"))),
  );
  const runs = sorted.runs();
  expect(runs.next().value?.length).toBe(256);
  const added = textToKey("0999+");
  add(sorted, added);
  expect([...runs].flat()).toContain(idOf(added));
  expect(all(new SortedKeys())).toEqual([]);
});
