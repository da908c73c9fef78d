/** Keys in the order of their bytes, each with its id. */
// Not its default exports: in a compiled program those are the whole module.
import { BTreeEx } from "sorted-btree/extended";
import type { Key } from "../../model/types";
import type { KeyId } from "./key-index";

type Tree = BTreeEx<Key, KeyId>;

/** Children of a node of the tree; as many as in a tree that grew. */
const NODE_SIZE = 32;
/** How many ids are taken out of the tree at once: to go on in it costs as much as a few. */
const RUN_KEYS = 256;
/** What tells the tree to go no further. */
const STOP = { break: true };

export class SortedKeys {
  #tree: Tree = new BTreeEx<Key, KeyId>(undefined, compare, NODE_SIZE);

  /** Adds a key that is not there. */
  add(key: Key, id: KeyId): void {
    this.#tree.set(key, id);
  }

  delete(key: Key): void {
    this.#tree.delete(key);
  }

  /**
   * Adds keys in their order, behind all that are there, and their ids: ten times faster than key
   * by key.
   */
  append(keys: Key[], ids: KeyId[]): void {
    const run = BTreeEx.bulkLoad(keys, ids, NODE_SIZE, compare);
    // The tree takes the run's nodes as they are.
    this.#tree = this.#tree.union(run, (_key, id) => id);
  }

  /** One by one, from the first key that is not before `start`. */
  from(start: Key): Iterable<readonly [key: Key, id: KeyId]> {
    return this.#tree.entries(start);
  }

  /**
   * The ids of all keys, in runs that are gathered when they are asked for. Keys may come and go in
   * between.
   */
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
