/** Merges change no result of the key index, so these tests observe its nodes. */
import { afterEach, expect, spyOn, test } from "bun:test";
import { latin1Bytes } from "../../../src/base/bytes";
import { KeyIndex } from "../../../src/store/kv/key-index";
import { Branch, Leaf } from "../../../src/store/kv/key-index-nodes";

const CAPACITY = 16;
/** Ascending inserts fill a leaf to seven eighths. */
const FILLED = 14;

const spies: { mockRestore(): void }[] = [];
afterEach(() => {
  for (const spy of spies.splice(0)) spy.mockRestore();
});

function watch(prototype: object, method: string) {
  const spy = spyOn(prototype, method);
  spies.push(spy);
  return spy;
}

const keyOf = (id: number) => String(id).padStart(4, "0");

function indexOf(count: number): KeyIndex {
  const readKey = (id: number) => ({ bytes: latin1Bytes(keyOf(id)), start: 0, end: 4 });
  const index = new KeyIndex({ readKey, existsAt: () => false }, CAPACITY);
  for (let id = 1; id <= count; id++) index.add(keyOf(id), id, false, 1);
  return index;
}

test.each([0, 1, 2])("leaf %d of three merges with the first sibling that has space", (leaf) => {
  const merge = watch(Leaf.prototype, "merge");
  const SIZES = [5, 8, 9, 11, 12, FILLED];
  for (const others of SIZES.flatMap((a) => SIZES.map((b) => [a, b]))) {
    const index = indexOf(3 * FILLED);
    const sizes = [FILLED, FILLED, FILLED];
    const shrink = (at: number) => index.remove(keyOf(at * FILLED + sizes[at]--));
    merge.mockClear();
    others.toSpliced(leaf, 0, FILLED).forEach((size, at) => {
      while (sizes[at] > size) shrink(at);
    });
    const hasSpace = (at: number) =>
      at in sizes && (sizes[leaf] === 0 || sizes[leaf] + sizes[at] <= (CAPACITY * 3) / 4);
    let sibling: number | undefined;
    while (sibling === undefined) {
      expect(merge).not.toHaveBeenCalled();
      shrink(leaf);
      if (sizes[leaf] <= CAPACITY / 4) sibling = [leaf - 1, leaf + 1].find(hasSpace);
    }
    const absorbed = merge.mock.calls.map(([right]) => right.low);
    expect(absorbed).toEqual([keyOf(Math.max(leaf, sibling) * FILLED + 1)]);
    const ids = sizes.flatMap((size, at) =>
      Array.from({ length: size }, (_, n) => at * FILLED + n + 1),
    );
    expect([...index.runs()].flat()).toEqual(ids);
  }
});

test.each([1, 999, 387])(
  "the tree loses its levels when keys are removed in steps of %d",
  (step) => {
    const index = indexOf(1000);
    const descents = watch(Branch.prototype, "positionOf");
    const searches = watch(Leaf.prototype, "search");
    const countBranchLevels = () => {
      descents.mockClear();
      searches.mockClear();
      index.count({ start: keyOf(0), end: null }, 1, Infinity);
      // The way up from the leaf is the way down, so no removed branch is retained.
      let ancestors = 0;
      for (let node = searches.mock.contexts[0].parent; node !== null; node = node.parent) {
        ancestors++;
      }
      expect(ancestors).toBe(descents.mock.calls.length);
      return descents.mock.calls.length;
    };
    expect(countBranchLevels()).toBe(2);
    for (let at = 1; at < 1000; at++) index.remove(keyOf(1 + ((at * step) % 1000)));
    expect(countBranchLevels()).toBe(0);
    expect([...index.runs()]).toEqual([[1]]);
  },
);
