/** Compares the index with a plain model. Tiny nodes make the tree deep and change it often. */

import { describe, expect, test } from "bun:test";
import { NO_KEY } from "../../../src/store/kv/key-index";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import {
  checkReads,
  checkSubtree,
  existsAt,
  Modelled,
  numbered,
  randomKey,
  rootOf,
} from "./key-index-setup";

const ALL = { start: null, end: null };

describe("KeyIndex", () => {
  test.each([4, 5, 16])("can be filled in order and then changed, with nodes of %d", (capacity) => {
    const random = seededRandom(`key index appended ${capacity}`);
    for (const count of [0, 1, capacity - 1, capacity, capacity + 1, 400]) {
      const model = new Modelled(capacity);
      const keys = new Set(Array.from({ length: count }, () => randomKey(random)));
      for (const key of [...keys].sort()) model.append(key);
      model.index.endAppending();
      for (let step = 0; step < 30; step++) {
        expect(checkSubtree(model, rootOf(model))).toHaveLength(model.keys.size);
        checkReads(model, random);
        model.write(randomKey(random), true);
        model.remove(random.pick([...model.keys.keys()]));
      }
    }
  });

  test.each([4, 7, 16])("matches a model as it grows and shrinks, with nodes of %d", (capacity) => {
    const random = seededRandom(`key index ${capacity}`);
    const { below, pick } = random;
    const model = new Modelled(capacity);
    for (let step = 0; step < 3000; step++) {
      const known = model.keys.size > 0 ? pick([...model.keys.keys()]) : null;
      const isShrinking = step % 1000 >= 600;
      if (known !== null && below(100) < (isShrinking ? 95 : 2)) model.remove(known);
      else if (known !== null && below(3) === 0) model.write(known, below(3) === 0);
      else model.write(randomKey(random), below(8) > 0);
      const key = below(2) === 0 ? (known ?? "a") : randomKey(random);
      const entry = model.keys.get(key);
      expect(model.index.get(key)).toBe(entry?.id ?? NO_KEY);
      expect(model.index.isLive(key)).toBe(entry !== undefined && existsAt(entry, Infinity));
      if (step % 15 === 0) checkReads(model, random);
    }
    expect([...model.index.runs()].flat()).toEqual(model.within(ALL).map(({ id }) => id));
  });

  test.each([false, true])("continues a scan after any change (descending: %p)", (isDescending) => {
    const seeds = seededRandom("key index scans");
    for (let round = 0; round < 5; round++) {
      const random = randomFrom(seeds.below(2 ** 31));
      const { below, pick } = random;
      const model = new Modelled(4);
      for (let count = 0; count < 100; count++) model.write(randomKey(random), below(3) > 0);
      const scan = model.index.scan(ALL, Infinity, isDescending);
      for (let rest = ALL; ;) {
        const live = model.within(rest).filter((entry) => existsAt(entry, Infinity));
        const key = live.at(isDescending ? -1 : 0)?.key;
        expect(scan.next().value?.[0]).toBe(key);
        if (key === undefined) break;
        rest = isDescending ? { start: null, end: key } : { start: `${key}\0`, end: null };
        if (below(3) === 0) model.remove(key);
        if (below(2) === 0) model.write(randomKey(random), true);
        if (below(2) === 0) model.write(pick([...model.keys.keys()]), below(2) === 0);
        if (below(3) === 0) model.remove(pick([...model.keys.keys()]));
      }
    }
  });

  test("collects each batch of IDs lazily", () => {
    const model = new Modelled();
    expect([...model.index.runs()]).toEqual([]);
    for (let at = 0; at < 600; at++) model.write(numbered(at), true);
    const runs = model.index.runs();
    const first = runs.next().value;
    for (let at = 0; at < 400; at++) model.remove(numbered(at));
    model.write(numbered(600), true);
    expect(first).toEqual(Array.from({ length: 256 }, (_, at) => at + 1));
    expect([...runs].flat()).toEqual(model.within(ALL).map(({ id }) => id));
  });

  test("counts and skips deleted keys without reading them", () => {
    const model = new Modelled();
    for (let at = 0; at < 20_000; at++) model.write(numbered(at), true);
    const beforeDeletes = model.revision;
    for (let at = 10; at < 15_000; at++) model.write(numbered(at), false);
    const afterDeletes = model.revision;
    model.write(numbered(17_000), false);
    const bounds = { start: numbered(5), end: numbered(19_000) };
    model.reads = 0;
    expect(model.index.count(bounds, Infinity, Infinity)).toMatchObject({ count: 4004, work: 0 });
    expect(model.index.count(bounds, afterDeletes, 1)).toMatchObject({ count: 4005, work: 1 });
    const deleted = { start: numbered(10), end: numbered(15_001) };
    expect([...model.index.scan(deleted, afterDeletes, false)]).toHaveLength(1);
    expect(model.reads).toBeLessThan(200);
    expect(model.index.count(bounds, beforeDeletes, Infinity).count).toBe(18_995);
  });

  test("reads revisions that differ by more than 32 bits", () => {
    const model = new Modelled();
    for (const [at, gap] of [1, 2 ** 31, 2 ** 32, 3, 2 ** 31 - 2, 2 ** 40, 1].entries()) {
      model.revision += gap - 1;
      model.write(numbered(at), true);
      for (const [before, { changes }] of model.within(ALL).entries()) {
        expect(model.index.count(ALL, changes[0].revision - 1, Infinity).count).toBe(before);
        expect(model.index.count(ALL, changes[0].revision, Infinity).count).toBe(before + 1);
      }
    }
  });

  test("fails an assertion for a duplicate, a missing key, or the removal of a live key", () => {
    const model = new Modelled();
    model.write("a", true);
    expect(() => model.index.add("a", 2, true, 2)).toThrow("an added key is not in the index");
    expect(() => model.index.update("b", true, 2)).toThrow("an updated key is in the index");
    for (const key of ["a", "b"]) expect(() => model.index.remove(key)).toThrow("a removed key");
  });
});
