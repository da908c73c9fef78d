/** Tests the results and summaries of transactions. */

import { expect, test } from "bun:test";
import {
  ALWAYS,
  deleteTxn,
  IF_ABSENT,
  IF_PRESENT,
  ifRevision,
  setTxn,
} from "../../../src/model/single-key";
import { summarize } from "../../../src/model/txn-summary";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { isResultOf } from "../../../src/store/kv/txn-results";
import { buildTxnResult } from "../../support/projection-reads";
import { AppliedLog, text } from "./applied-log";

const value = text("é😀");
const put = (key, lease = 0) => ({ op: "put", key, value, lease, wantsPrevious: false });
const exists = (key) => ({ key, end: null, target: "version", relation: "greater", operand: 0 });
const txn = (compares, success, failure = []) => ({ op: "txn", compares, success, failure });

function store() {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command({ op: "raiseLevel", idempotencyKey: null, level: 4 });
  log.command({ op: "grant", idempotencyKey: null, lease: 9, ttlMs: 5000 });
  log.set("a", "1");
  const apply = (one) => log.command({ op: "txn", idempotencyKey: null, ...one });
  return { apply, kv, run: (one) => buildTxnResult(kv, one, apply(one)) };
}

test.each([
  ["a set", setTxn("a", value), true, 1, undefined],
  ["a set with a lease", setTxn("a", value, ALWAYS, 9), true, 1, undefined],
  ["a failed short set", setTxn("a", value, IF_ABSENT), false, 0, 1],
  ["a failed set with a lease", setTxn("a", value, IF_ABSENT, 9), false, 0, 1],
  ["a delete of an absent key", deleteTxn("b"), true, 0, undefined],
  ["a delete that needs the key", deleteTxn("b", IF_PRESENT), false, 0, 0],
  ["a delete by its second alternative", deleteTxn("a", ifRevision(5, 1)), true, 1, undefined],
  ["a delete without a true alternative", deleteTxn("a", ifRevision(5, 6)), false, 0, 1],
])(
  "%s has the same result type in either stored form",
  (_, one, succeeded, changes, modRevision) => {
    expect(store().run(one)).toMatchObject({ kind: "txn", succeeded, changes, modRevision });
  },
);

const del = (key, end = null) => ({ op: "delete", key, end, wantsPrevious: false });

test.each([
  ["existing keys", [del("a"), del("b"), del("c")], [1, 1, 1]],
  ["an absent key", [del("a"), del("x"), del("c")], [1, 0, 1]],
  ["one key twice", [del("a"), del("a"), del("c")], [1, 0, 1]],
  ["a range, with as many keys as steps", [del("x"), del("a", "c")], [0, 2]],
])("counts the deletions of %s", (_, deletes, counts) => {
  const { apply, run } = store();
  apply(txn([], [put("b"), put("c")]));
  expect(run(txn([], deletes)).results.map(({ deleted }) => deleted)).toEqual(counts);
});

test("reports nested branches also on a node that has not applied the entry", () => {
  const one = txn([], [txn([exists("b")], [], [txn([], [put("b")])]), txn([exists("a")], [])]);
  const stored = store().apply(one);
  const lagging = store().kv;
  const held = { succeeded: true, nested: [] };
  expect(lagging.mustApplyFirst(one, stored)).toBe(true);
  expect(buildTxnResult(lagging, one, stored)).toMatchObject({
    succeeded: true,
    nested: [{ succeeded: false, nested: [held] }, held],
    results: null,
  });
});

test("does not wait for the local apply after a successful set with a lease", () => {
  const one = setTxn("a", value, ALWAYS, 9);
  expect(store().kv.mustApplyFirst(one, store().apply(one))).toBe(false);
});

test("a summary covers all branches at any depth", () => {
  const remove = { op: "delete", key: "d/", end: "d0", wantsPrevious: false };
  const summary = summarize(txn([exists("a")], [remove], [txn([exists("b")], [], [put("c", 9)])]));
  expect(summary.reads.map(({ key }) => key)).toEqual(["a", "d/", "b", "c"]);
  expect(summary.writes.map(({ key }) => key)).toEqual(["d/", "c"]);
  expect(summary).toMatchObject({ leases: [9], bytes: 13, largestValueBytes: 6, depth: 2 });
  expect(summary).toMatchObject({ compareCount: 2, operationCount: 2, onlyDeletes: false });
  expect(summarize(txn([], [remove]))).toMatchObject({ onlyDeletes: true, isReadOnly: false });
  expect(summarize(txn([exists("a")], [])).isReadOnly).toBe(true);
});

test("only an unconditional set of one key reads nothing", () => {
  expect(summarize(setTxn("a", value, ALWAYS, 9)).reads).toEqual([]);
  for (const one of [setTxn("a", value, IF_ABSENT), deleteTxn("a"), txn([], [put("a")])]) {
    expect(summarize(one).reads).toMatchObject([{ key: "a", end: null }]);
  }
});

test("rejects a result whose kind, path or numbers do not fit the transaction", () => {
  const one = txn([], [txn([], [put("b")])]);
  const stored = store().apply(one);
  expect(isResultOf(one, stored)).toBe(true);
  for (const wrong of [{ kind: "granted" }, { path: "1" }, { path: "01" }, { returned: [1] }]) {
    expect(isResultOf(one, { ...stored, ...wrong })).toBe(false);
  }
});
