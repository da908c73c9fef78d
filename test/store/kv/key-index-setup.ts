/** What the quick and the slow tests of `key-index` share. */
import { expect, spyOn } from "bun:test";
import { latin1Bytes } from "../../../src/base/bytes";
import { KeyIndex } from "../../../src/store/kv/key-index";
import { Leaf } from "../../../src/store/kv/key-index-nodes";

/** An index, and for each key the list of its changes. */
export class Modelled {
  keys = new Map();
  #byId = [null];
  revision = 0;
  /** How often the index has read a key or its versions. */
  reads = 0;

  constructor(capacity?: number) {
    const read = (id) => {
      this.reads++;
      return this.#byId[id];
    };
    this.index = new KeyIndex(
      {
        readKey: (id) => read(id).slice,
        existsAt: (id, revision) => existsAt(read(id), revision),
      },
      capacity,
    );
  }

  write(key, isLive) {
    const revision = ++this.revision;
    const known = this.keys.get(key);
    if (known !== undefined) {
      known.changes.push({ revision, isLive });
      return this.index.update(key, isLive, revision);
    }
    this.index.add(key, this.#create(key, isLive), isLive, revision);
  }

  append(key) {
    this.revision++;
    this.index.append(this.#create(key, true), this.revision);
  }

  #create(key, isLive) {
    const { revision } = this;
    // The bytes around the key must be ignored.
    const slice = { bytes: latin1Bytes(`\xff${key}\xff`), start: 1, end: 1 + key.length };
    const entry = { key, id: this.#byId.length, slice, changes: [{ revision, isLive }] };
    this.#byId.push(entry);
    this.keys.set(key, entry);
    return entry.id;
  }

  /** Removes a key as a compaction would. The revisions since its deletion stay readable. */
  remove(key) {
    const entry = this.keys.get(key);
    const { id } = entry;
    if (existsAt(entry, Infinity)) this.write(key, false);
    this.oldest = Math.max(this.oldest, changedAt(entry));
    expect(this.index.remove(key)).toBe(id);
    this.keys.delete(key);
    this.#byId[id] = null;
  }
  oldest = 0;

  within({ start, end }) {
    return [...this.keys.keys()]
      .filter((key) => (start === null || key >= start) && (end === null || key < end))
      .sort()
      .map((key) => this.keys.get(key));
  }
}

export const existsAt = ({ changes }, revision) =>
  changes.findLast((change) => change.revision <= revision)?.isLive ?? false;

/** The revision at which a key was last created or deleted. */
export const changedAt = ({ changes }) =>
  changes.findLast(({ isLive }, at) => isLive !== changes[at - 1]?.isLive).revision;

export const numbered = (at) => `key/${String(at).padStart(6, "0")}`;

/** Keys that are prefixes of each other, have equal heads, or contain the extreme bytes. */
export function randomKey({ below, pick }) {
  const parts = ["\0", "a", "b", "\x7f", "\x80", "\xff", "shared/", "\0\0\0\0\0"];
  return Array.from({ length: 1 + below(5) }, () => pick(parts)).join("");
}

export function checkReads(model, random) {
  const { below } = random;
  const bound = () => (below(4) === 0 ? null : randomKey(random));
  const bounds = { start: bound(), end: bound() };
  const revision = model.oldest + below(model.revision - model.oldest + 1);
  const within = model.within(bounds);
  const scanned = (at, isDescending) => [...model.index.scan(bounds, at, isDescending)];
  const pairs = (entries) => entries.map(({ key, id }) => [key, id]);

  expect(scanned(-1, false)).toEqual(pairs(within));
  const live = within.filter((entry) => existsAt(entry, Infinity));
  expect(scanned(Infinity, true)).toEqual(pairs(live).reverse());
  expect(model.index.count(bounds, Infinity, 0).count).toBe(live.length);

  const existed = within.filter((entry) => existsAt(entry, revision));
  const candidates = scanned(revision, false).map(([key]) => model.keys.get(key));
  expect(pairs(candidates.filter((entry) => existsAt(entry, revision)))).toEqual(pairs(existed));
  let count = 0;
  for (let { start } = bounds; ;) {
    const workMax = 1 + below(20);
    const tally = model.index.count({ ...bounds, start }, revision, workMax);
    expect(tally.work).toBeLessThanOrEqual(workMax);
    count += tally.count;
    if (tally.next === null) break;
    start = tally.next;
  }
  expect(count).toBe(existed.length);
}

/** Finds the root through the leaf that a lookup searches. */
export function rootOf({ index }) {
  const search = spyOn(Leaf.prototype, "search");
  // The index caches its last search.
  for (const key of ["a", "b"]) index.get(key);
  let node = search.mock.contexts.at(-1);
  search.mockRestore();
  while (node.parent !== null) node = node.parent;
  return node;
}

/** Checks everything that a node records about the keys below it. Returns those keys. */
export function checkSubtree(model, node, end = null) {
  const entries = Array.from({ length: node.size }, (_, at) => {
    if (node instanceof Leaf) return checkLeafEntry(model, node, at);
    const child = node.childAt(at);
    ensure(child.parent === node, "a child knows its parent");
    ensure(at === 0 || node.positionOf(child.low) === at, "a branch finds each child");
    return checkSubtree(model, child, at + 1 < node.size ? node.childAt(at + 1).low : end);
  }).flat();
  const live = entries.filter((entry) => existsAt(entry, Infinity));
  ensure(node.liveCount === live.length, "a node counts its live keys");
  for (const entry of entries) {
    ensure(node.changedAt >= changedAt(entry), "a node knows its last change");
    ensure(entry.key >= node.low && (end === null || entry.key < end), "a key is within bounds");
  }
  return entries;
}

function checkLeafEntry(model, leaf, at) {
  const entry = model.keys.get(leaf.keyAt(at));
  ensure(leaf.search(entry.key) === at, "a leaf finds each key");
  ensure(leaf.isLiveAt(at) === existsAt(entry, Infinity), "a leaf knows which keys are live");
  ensure(leaf.mayHaveChanged(at, changedAt(entry) - 1), "a leaf reports a key's last change");
  ensure(!leaf.mayHaveChanged(at, changedAt(entry)), "a leaf reports no later change");
  return entry;
}

/** Much faster than `expect`. */
export function ensure(holds, rule) {
  if (!holds) throw new Error(`violated: ${rule}`);
}
