import { expect, test } from "bun:test";
import { KeyIndex, NO_KEY } from "../../../src/store/kv/key-index";
import { seededRandom } from "../../seeded-random";

/** The seed for which the keys below collide. */
const SEED = 0x9747b28c;
const TWINS = [
  ["6at7jq", "8tcqzj"],
  ["zds0d9", "0nh5wm"],
  ["gc0l3t", "s5awfy"],
  ["ieuv4l", "m1kumf"],
  ["yn2pfk", "98dore"],
] as const;
/** Pairs of colliding blocks. Concatenating one block of each pair always gives the same hash. */
const KEYS_OF_ONE_HASH = Array.from({ length: 2 ** TWINS.length }, (_, number) =>
  TWINS.map((twins, at) => twins[(number >> at) & 1]).join(""),
);

/** An index over an array of keys. IDs start at 1 and are reused. */
function indexOver(seed?: number) {
  const keys: (string | null)[] = [null];
  const free: number[] = [];
  const lookups: string[] = [];
  const index = new KeyIndex((id, key) => {
    lookups.push(key);
    return keys[id] === key;
  }, seed);
  const add = (key: string): number => {
    const id = free.pop() ?? keys.length;
    keys[id] = key;
    index.add(key, id);
    return id;
  };
  /** Frees the item before the index entry, as the store does. */
  const remove = (key: string, id: number) => {
    keys[id] = null;
    index.delete(key, id);
    free.push(id);
  };
  return { add, lookups, index, remove };
}

test("KeyIndex matches a Map under random adds and deletes", () => {
  const { below, pick } = seededRandom("id index");
  const letters = ["a", "b", "é", "ÿ", "\u0000", "__proto__"];
  for (let round = 0; round < 20; round++) {
    const { add, index, remove } = indexOver(below(2 ** 32));
    const model = new Map<string, number>();
    const longest = 1 + below(5);
    for (let step = 0; step < 1_000; step++) {
      const key = Array.from({ length: below(longest) }, () => pick(letters)).join("");
      const id = model.get(key);
      expect(index.get(key)).toBe(id ?? NO_KEY);
      if (id === undefined) model.set(key, add(key));
      else if (below(2) === 0) {
        remove(key, id);
        model.delete(key);
      }
      expect(index.size).toBe(model.size);
    }
    for (const [key, id] of model) expect(index.get(key)).toBe(id);
  }
});

test("KeyIndex keeps all keys when it grows", () => {
  const { add, lookups, index } = indexOver();
  for (let key = 0; key < 50_000; key++) add(`${key}`);
  lookups.length = 0;
  for (let key = 0; key < 50_000; key++) expect(index.get(`${key}`)).toBe(key + 1);
  expect(index.get("50000")).toBe(NO_KEY);
  // Keys are compared only on a hash collision, which is rare.
  expect(lookups.length).toBeLessThan(50_010);
});

test("KeyIndex distinguishes two keys with the same hash", () => {
  const [one, other] = ["key-33498", "key-81222"];
  for (const goes of [0, 1]) {
    const { add, lookups, index, remove } = indexOver(SEED);
    const ids = [add(one), add(other)];
    expect([index.get(one), index.get(other)]).toEqual(ids);
    expect(lookups).toEqual([one, other, other]);
    const [gone = "", stays = ""] = goes === 0 ? [one, other] : [other, one];
    remove(gone, ids[goes] ?? 0);
    expect(index.get(gone)).toBe(NO_KEY);
    expect(index.get(stays)).toBe(ids[1 - goes]);
  }
});

test("KeyIndex matches a Map when many keys collide", () => {
  const { below, pick } = seededRandom("id index, one hash");
  const keys = [...KEYS_OF_ONE_HASH, ...Array.from({ length: 32 }, (_, at) => `other ${at}`)];
  for (let round = 0; round < 20; round++) {
    const { add, index, remove } = indexOver(SEED);
    const model = new Map<string, number>();
    for (let step = 0; step < 500; step++) {
      const key = pick(keys);
      const id = model.get(key);
      if (id === undefined) model.set(key, add(key));
      else if (below(3) > 0) {
        remove(key, id);
        model.delete(key);
      }
      if (step % 10 === 0)
        for (const each of keys) expect(index.get(each)).toBe(model.get(each) ?? NO_KEY);
    }
    for (const [key, id] of model) remove(key, id);
    expect(index.size).toBe(0);
    for (const key of keys) expect(index.get(key)).toBe(NO_KEY);
  }
});

test("KeyIndex collisions depend on the seed", () => {
  const countLookups = (seed?: number): number => {
    const { add, lookups, index } = indexOver(seed);
    for (const key of KEYS_OF_ONE_HASH) add(key);
    for (const key of KEYS_OF_ONE_HASH) index.get(key);
    return lookups.length;
  };
  const count = KEYS_OF_ONE_HASH.length;
  expect(countLookups(SEED)).toBe((count * (count + 1)) / 2);
  expect(countLookups()).toBeLessThan(count + 5);
});

test("KeyIndex fails an assertion instead of looping when a missing key is deleted", () => {
  const { add, index } = indexOver();
  for (const key of KEYS_OF_ONE_HASH) add(key);
  const id = index.size + 1;
  expect(() => index.delete("absent", id)).toThrow("a deleted key is in the index");
});
