/** An entry that is applied in slices has the same effect, and is invisible until it ends. */

import { expect, test } from "bun:test";
import { runToEnd, sortInSlices } from "../../../src/base/sliced";
import { spanOfPrefix } from "../../../src/model/txn";
import { UNFINISHED } from "../../../src/store/kv/kv-projection";
import { readRange } from "../../support/projection-reads";
import { randomFrom, seededRandom } from "../../support/seeded-random";
import { exist, grant, put, remove, storeAt, txn } from "./sliced-apply-setup";

const one = (key) => ({ key, end: null });

const revoke = (...leases) => ({ op: "revoke", idempotencyKey: null, leases, isExpiry: false });

const KEYS = ["a", "b", "c"].flatMap((prefix) => [1, 2, 3, 4].map((n) => `${prefix}${n}`));
const SPANS = [...KEYS.map(one), ...["", "a", "b", "c"].map(spanOfPrefix)];
const itemsOf = (kv, span) => readRange(kv, { ...span, revision: kv.revision }).items();
const visible = (kv) => [
  [kv.appliedIndex, kv.lastTimeMs, kv.revision, kv.changes.end],
  itemsOf(kv, spanOfPrefix("")),
  KEYS.map((key) => kv.history(key, { before: null, bytesMax: 1e9, limit: 2 }).changes()),
];

function drawCommand({ below, pick }, revision) {
  const lease = 1 + below(2);
  const deletes = [remove(pick(SPANS)), remove(pick(SPANS))];
  return pick([
    grant(lease),
    revoke(lease, 1 + below(2)),
    txn(KEYS.filter(() => below(2) === 0).map((key) => put(key, pick([0, lease])))),
    txn(KEYS.filter(() => below(2) === 0).map((key) => put(key))),
    txn([put(`d${below(2)}`), ...deletes], [], `key ${below(40)}`),
    txn(deletes, [exist(pick(SPANS))]),
    { op: "compact", idempotencyKey: null, revision },
  ]);
}

test.each([4, 5])("slices change neither results nor visible states at level %i", (level) => {
  const random = randomFrom(seededRandom("slices").below(2 ** 31));
  const whole = storeAt(level);
  const counts = { slices: 0, unaffected: 0 };
  const sliced = storeAt(level, (kv) => ({
    apply(entry) {
      const [before, revision] = [visible(kv), kv.revision];
      const unaffected = new Map();
      let result = kv.apply(entry, 1);
      for (; result === UNFINISHED; result = kv.apply(entry, 1), counts.slices++) {
        expect(visible(kv)).toEqual(before);
        for (const span of SPANS) {
          if (kv.isUnaffectedByUnfinished(span)) unaffected.set(span, itemsOf(kv, span));
        }
      }
      for (const [span, items] of unaffected) {
        expect([kv.revision, itemsOf(kv, span)]).toEqual([revision + 1, items]);
      }
      counts.unaffected += unaffected.size;
      return result;
    },
  }));
  for (let step = 0; step < 400; step++) {
    const command = drawCommand(random, whole.kv.revision);
    expect(sliced.log.command(command)).toEqual(whole.log.command(command));
    expect(sliced.kv.stateHash).toBe(whole.kv.stateHash);
  }
  expect(Math.min(counts.slices, counts.unaffected)).toBeGreaterThan(100);
});

test("a revoked lease deletes its keys in key order, in bounded slices", () => {
  let slices = 0;
  const { kv, log } = storeAt(5, (kv) => ({
    apply(entry) {
      for (; ; slices++) {
        const result = kv.apply(entry, 100);
        if (result !== UNFINISHED) return result;
      }
    },
  }));
  const keys = Array.from({ length: 2000 }, (_, at) => `${(at * 7919) % 2000}`);
  log.command(grant(7));
  log.command(txn(keys.map((key) => put(key, 7))));
  const start = kv.changes.end;
  expect(log.command(revoke(7))).toMatchObject({ kind: "revoked", changes: 2000 });
  expect(keys.map((_, at) => kv.changes.keyAt(start + at))).toEqual(keys.toSorted());
  expect(slices).toBeGreaterThanOrEqual(40);
});

test.each([
  ["two puts", [put("a"), put("a")]],
  ["a put and a delete", [put("a"), remove(one("a"))]],
  ["a delete and a put that keeps the value", [remove(SPANS.at(-3)), { ...put("a"), value: null }]],
  ["a nested put", [put("a"), txn([put("a")])]],
])("a transaction that writes a key twice is refused: %s", (_, operations) => {
  const { kv, log } = storeAt(5);
  log.set("a", "old");
  const { contentHash } = kv;
  const result = log.command(txn(operations));
  expect(result).toMatchObject({ kind: "refused", reason: "keyWrittenTwice" });
  expect(kv.contentHash).toBe(contentHash);
});

test("sortInSlices is a stable sort", () => {
  const items = Array.from({ length: 3001 }, (_, at) => ({ at, rank: (at * 31) % 97 }));
  const byRank = (one, other) => one.rank - other.rank;
  expect(runToEnd(sortInSlices(items, byRank))).toEqual(items.toSorted(byRank));
});
