/** A read that pauses must return the state at its revision, whatever is applied meanwhile. */
import { expect, spyOn, test } from "bun:test";
import { runToEnd } from "../../../src/base/sliced";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { findLeaseKeys } from "../../../src/store/kv/lease-keys";
import { decideReadOnly } from "../../../src/store/kv/read-only-txn";
import { findRange } from "../../../src/store/kv/reads";
import { SortedLeaseIds } from "../../../src/store/kv/sorted-lease-ids";
import { findTxnResult } from "../../../src/store/kv/txn-results";
import { buildTxnResult, readRange, readTxn } from "../../support/projection-reads";
import { AppliedLog, text } from "./applied-log";

const SEEDS = [1, 2, 3, 4];
const LEASE = 9;
const ALL = { key: "", end: "" };
const put = (key, value, lease = 0) => ({
  op: "put",
  key,
  value: text(value),
  lease,
  wantsPrevious: false,
});
const OPTIONS = { limit: 0, revision: 0, keysOnly: false, countOnly: false };
const range = (span, options = {}) => ({
  op: "range",
  ...span,
  options: { ...OPTIONS, ...options },
});
const txn = (success, compares = [], failure = []) => ({ op: "txn", compares, success, failure });

function store(seed = 1) {
  const random = new Seeded(`${seed}`);
  const below = (bound) => random.whole(0, bound - 1);
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  const command = (one) => log.command({ idempotencyKey: null, ...one });
  command({ op: "raiseLevel", level: 5 });
  command({ op: "grant", lease: LEASE, ttlMs: 5000 });
  const anyKey = () => `k${10 + below(60)}`;
  const write = () => {
    const key = anyKey();
    const value = `${["", "same start "][below(2)]}${below(9)}`;
    const operation =
      below(4) === 0 ? { op: "delete", key, end: null, wantsPrevious: false } : null;
    command(txn([operation ?? put(key, value, below(2) * LEASE)]));
  };
  const compact = () => command({ op: "compact", revision: kv.revision });
  for (let count = 0; count < 200; count++) write();
  /** Runs a search, and writes and compacts at its pauses. */
  const disturbed = (search, read) => {
    const view = kv.openRead();
    const work = search(view);
    let step = work.next();
    view.pin();
    for (; !step.done; step = work.next()) {
      if (below(3) === 0) write();
      if (below(20) === 0) compact();
    }
    write();
    compact();
    const result = read(step.value);
    view.release();
    return result;
  };
  return { anyKey, below, command, compact, disturbed, kv, log, write };
}

const SORT_FIELDS = {
  key: ({ key }) => key,
  version: ({ version }) => version,
  create: ({ createRevision }) => createRevision,
  mod: ({ modRevision }) => modRevision,
  value: ({ value }) => value.text,
};

test.each(SEEDS)("filters, sorts, limits and counts at its revision (seed %d)", (seed) => {
  const { anyKey, below, disturbed, kv, write } = store(seed);
  for (let round = 0; round < 40; round++) {
    const revision = kv.revision;
    const span = below(2) === 0 ? ALL : { key: anyKey(), end: anyKey() };
    const all = readRange(kv, span).items();
    for (let count = below(30); count > 0; count--) write();
    const sortBy = Object.keys(SORT_FIELDS)[below(5)];
    const isDescending = below(2) === 0;
    const [modMin, createMax] = [below(2) * below(revision), revision - below(2) * below(40)];
    const selection = { sortBy, isDescending, modMin, createMax, createMin: 0, modMax: Infinity };
    const limit = [0, 1, 5, Infinity][below(4)];
    const field = SORT_FIELDS[sortBy];
    const order = (one, other) => Number(field(one) > field(other)) - (field(one) < field(other));
    const matching = all
      .filter((item) => item.modRevision >= modMin && item.createRevision <= createMax)
      .sort((one, other) => (isDescending ? order(other, one) : order(one, other)));
    const found = disturbed(
      (view) => {
        view.include(revision);
        return findRange(view, { ...span, revision, limit, selection, countsAll: true });
      },
      (keys) => [[...keys.lazyItems()], keys.more, keys.count],
    );
    expect(found).toEqual([matching.slice(0, limit), matching.length > limit, all.length]);
  }
});

test.each(SEEDS)("a transaction's results follow its own writes only (seed %d)", (seed) => {
  const { command, disturbed, kv } = store(seed);
  const before = readRange(kv, ALL).items();
  const within = (from, to) => before.filter(({ key }) => key >= from && key < to);
  const one = txn([
    { op: "delete", key: "k2", end: "k3", wantsPrevious: false },
    txn([range(ALL, { limit: 3 }), { op: "delete", key: "k2", end: "k4", wantsPrevious: true }]),
    put("z", "new"),
    range({ key: "k", end: "" }),
    { op: "delete", key: "k3", end: "k5", wantsPrevious: false },
  ]);
  const stored = command(one);
  const added = kv.get("z");
  const results = disturbed(
    (view) => findTxnResult(view, one, stored, Infinity),
    (found) => found.load(false).results,
  );
  const [twenties, thirties] = [within("k2", "k3"), within("k3", "k4")];
  expect(results).toMatchObject([
    { deleted: twenties.length },
    {
      results: [
        { items: before.slice(0, 3), more: true, count: before.length - twenties.length },
        { deleted: thirties.length, previous: thirties },
      ],
    },
    { version: 1 },
    { items: [...within("", "k2"), ...within("k4", "l"), added], more: false },
    { deleted: within("k4", "k5").length },
  ]);
});

test.each(SEEDS)("a read-only transaction is decided like an applied one (seed %d)", (seed) => {
  const { below, disturbed, kv } = store(seed);
  for (let round = 0; round < 20; round++) {
    const operand = kv.revision + 1 - below(3);
    const unchanged = { ...ALL, target: "mod", relation: "less", operand };
    const past = range(ALL, { revision: kv.revision + 1 - below(4) });
    const one = txn([txn([past], [unchanged])], [unchanged], [range(ALL)]);
    const decided = readTxn(kv, one);
    const expected = buildTxnResult(kv, one, decided);
    const search = function* (view) {
      return yield* findTxnResult(view, one, yield* decideReadOnly(view, one), Infinity);
    };
    expect(disturbed(search, (found) => found.load(false))).toEqual(expected);
  }
});

test.each(SEEDS)("lists each key that a lease had at its revision once (seed %d)", (seed) => {
  const { disturbed, kv } = store(seed);
  for (let round = 0; round < 20; round++) {
    const attached = kv.keysOfLease(LEASE, Infinity).toSorted();
    const query = { lease: LEASE, keysMax: Infinity, filter: null, countsSelected: true };
    const found = disturbed(
      (view) => findLeaseKeys(view, query),
      ({ count, keys }) => [count, [...keys].sort()],
    );
    expect(found).toEqual([attached.length, attached]);
  }
});

test("omits results with too many keys, not counting those that were deleted", () => {
  const { command, kv } = store();
  const resultsOf = (one, keysMax) => {
    const stored = command(one);
    return runToEnd(findTxnResult(kv.openRead(), one, stored, Infinity, { keysMax })).load(true)
      .results;
  };
  const twice = txn([range(ALL), range(ALL)]);
  expect(resultsOf(twice, 2 * kv.size)).toHaveLength(2);
  expect(resultsOf(twice, 2 * kv.size - 1)).toBeNull();
  const { size } = kv;
  const [{ previous }] = resultsOf(txn([{ op: "delete", ...ALL, wantsPrevious: true }]), 0);
  expect(previous.length).toBe(size);
});

test("stops at the first key of a lease that matches, unless it counts them", () => {
  const { kv } = store();
  const seen = [];
  const filter = (key) => seen.push(key) > 1;
  const query = { lease: LEASE, keysMax: 1, filter, countsSelected: false };
  const { count, keys } = runToEnd(findLeaseKeys(kv.openRead(), query));
  expect([seen.length, [...keys], count]).toEqual([2, [seen[1]], kv.leases.keysOf(LEASE).size]);
});

test("a released view is readable until its revision is compacted or its state replaced", () => {
  const { compact, kv, write } = store();
  const open = () => {
    const view = kv.openRead();
    const items = runToEnd(findRange(view, ALL)).lazyItems();
    view.release();
    return items;
  };
  const [expected, items] = [readRange(kv, ALL).items(), open()];
  for (let count = 0; count < 9; count++) write();
  expect([...items]).toEqual(expected);
  compact();
  expect(() => items.at(0)).toThrow("was compacted");
  const later = open();
  kv.replaceState(store().kv);
  expect(() => later.at(0)).toThrow("was compacted");
});

test("a page of a long history costs no more than the first one", () => {
  const { kv, log } = store();
  const revisions = [];
  for (let count = 0; count < 3000; count++) {
    revisions.unshift(log.set("hot", `${count}`).revision);
    if (count % 3 === 0) log.set("other", "");
  }
  // The cost of a page is the number of versions that it follows in this store.
  const steps = spyOn(kv.openRead().state.versions, "before");
  const listed = [];
  for (let more = true; more;) {
    const page = kv.history("hot", { before: listed.at(-1) ?? null, limit: 100, bytesMax: 1e6 });
    listed.push(...page.changes().map(({ revision }) => revision));
    more = page.more;
  }
  expect(listed).toEqual(revisions);
  expect(steps.mock.calls.length).toBeWithin(revisions.length, 2 * revisions.length);
  expect(kv.get("hot", revisions.at(-8)).value.text).toBe("7");
});

test("lease IDs stay sorted across pages while they are added and removed", () => {
  const { below } = store();
  const sorted = new SortedLeaseIds();
  const model = new Set();
  for (let step = 0; step < 12_000; step++) {
    const small = 1 + below(2000);
    const id = small % 5 === 0 ? 2n ** 63n + BigInt(small) : small;
    const adds = step < 4000;
    if (adds && !model.has(id)) sorted.add(id);
    if (!adds && model.has(id)) sorted.delete(id);
    model[adds ? "add" : "delete"](id);
    if (step % 200 !== 0) continue;
    const above = [...model].filter((other) => other > small).sort((a, b) => (a < b ? -1 : 1));
    expect(sorted.above(small, 700)).toEqual(above.slice(0, 700));
  }
});
