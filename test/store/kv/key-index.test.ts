/** Compares the index with a plain model. Tiny nodes make the tree deep and change it often. */
import { describe, expect, spyOn, test } from "bun:test";
import { latin1Bytes } from "../../../src/base/bytes";
import { KeyIndex, NO_KEY } from "../../../src/store/kv/key-index";
import { Leaf } from "../../../src/store/kv/key-index-nodes";
import { randomFrom, seededRandom } from "../../support/seeded-random";

/** An index, and for each key the list of its changes. */
class Modelled {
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

const existsAt = ({ changes }, revision) =>
  changes.findLast((change) => change.revision <= revision)?.isLive ?? false;

/** The revision at which a key was last created or deleted. */
const changedAt = ({ changes }) =>
  changes.findLast(({ isLive }, at) => isLive !== changes[at - 1]?.isLive).revision;

const ALL = { start: null, end: null };
const numbered = (at) => `key/${String(at).padStart(6, "0")}`;

/** Keys that are prefixes of each other, have equal heads, or contain the extreme bytes. */
function randomKey({ below, pick }) {
  const parts = ["\0", "a", "b", "\x7f", "\x80", "\xff", "shared/", "\0\0\0\0\0"];
  return Array.from({ length: 1 + below(5) }, () => pick(parts)).join("");
}

function checkReads(model, random) {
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
function rootOf({ index }) {
  const search = spyOn(Leaf.prototype, "search");
  // The index caches its last search.
  for (const key of ["a", "b"]) index.get(key);
  let node = search.mock.contexts.at(-1);
  search.mockRestore();
  while (node.parent !== null) node = node.parent;
  return node;
}

/** Checks everything that a node records about the keys below it. Returns those keys. */
function checkSubtree(model, node, end = null) {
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
function ensure(holds, rule) {
  if (!holds) throw new Error(`violated: ${rule}`);
}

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

  test.each([4, 5, 8])(
    "summarizes its keys after every split and merge, with nodes of %d",
    (capacity) => {
      const random = seededRandom(`key index summaries ${capacity}`);
      const { below, pick } = random;
      const model = new Modelled(capacity);
      for (let step = 0; step < 1500; step++) {
        const entries = [...model.keys.values()];
        const deleted = entries.filter((entry) => !existsAt(entry, Infinity));
        const phase = step % 500;
        const isShrinking = phase >= 150;
        if (deleted.length > (phase < 400 ? 10 : 0) && below(100) < (isShrinking ? 60 : 5)) {
          // Like a compaction, this removes the oldest deletion and keeps the later revisions.
          model.remove(deleted.reduce((a, b) => (changedAt(a) < changedAt(b) ? a : b)).key);
        } else if (entries.length > 0 && below(100) < (isShrinking ? 95 : 15)) {
          model.write(pick(entries).key, below(10) === 0);
        } else model.write(below(3) === 0 ? numbered(step) : randomKey(random), true);
        ensure(checkSubtree(model, rootOf(model)).length === model.keys.size, "no key is lost");
        if (step % 10 === 0) checkReads(model, random);
      }
    },
  );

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
