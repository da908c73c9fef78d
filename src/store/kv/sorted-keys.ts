/** A B-tree that maps keys to their IDs in byte order. */
// Use the named export, because in a compiled binary the default export is the whole module.
import { BTreeEx } from "sorted-btree/extended";
import type { Key } from "../../model/types";
import type { KeyId } from "./key-index";

type Tree = BTreeEx<Key, KeyId>;

/** The maximum number of children per B-tree node. */
const NODE_SIZE = 32;
/** The number of IDs per batch. Batching amortizes the cost of seeking in the tree. */
const RUN_KEYS = 256;
/** Stops `forRange`. */
const STOP = { break: true };

export class SortedKeys {
  #tree: Tree = new BTreeEx<Key, KeyId>(undefined, compare, NODE_SIZE);

  /** Adds a key, which must be new. */
  add(key: Key, id: KeyId): void {
    this.#tree.set(key, id);
  }

  delete(key: Key): void {
    this.#tree.delete(key);
  }

  /** Appends sorted keys that follow all existing ones. This is ten times faster than `add`. */
  append(keys: Key[], ids: KeyId[]): void {
    const run = BTreeEx.bulkLoad(keys, ids, NODE_SIZE, compare);
    // `union` reuses the nodes of `run` without copying them.
    this.#tree = this.#tree.union(run, (_key, id) => id);
  }

  /** Iterates over the keys from `start` (inclusive). */
  from(start: Key): Iterable<readonly [key: Key, id: KeyId]> {
    return this.#tree.entries(start);
  }

  /** Yields the keys in [start, end). An empty `end` is unbounded. The tree may change meanwhile. */
  *within(start: Key, end: Key | "", isDescending: boolean): Generator<[Key, KeyId], void> {
    if (isDescending) {
      let pair = this.#tree.nextLowerPair(end === "" ? undefined : end);
      for (; pair !== undefined && pair[0] >= start; pair = this.#tree.nextLowerPair(pair[0])) {
        yield pair;
      }
      return;
    }
    let pair = this.#tree.getPairOrNextHigher(start);
    while (pair !== undefined && (end === "" || pair[0] < end)) {
      yield pair;
      pair = this.#tree.nextHigherPair(pair[0]);
    }
  }

  /** Lazily yields the IDs of all keys in batches. Keys may be added or removed between batches. */
  *runs(): Generator<readonly KeyId[], void> {
    for (let first = this.#tree.minKey(); first !== undefined; ) {
      const run: KeyId[] = [];
      let last = first;
      this.#tree.forRange(first, this.#tree.maxKey() ?? first, true, (key, id) => {
        last = key;
        return run.push(id) === RUN_KEYS ? STOP : undefined;
      });
      yield run;
      first = this.#tree.nextHigherKey(last);
    }
  }
}

function compare(left: Key, right: Key): number {
  if (left < right) return -1;
  return left === right ? 0 : 1;
}
