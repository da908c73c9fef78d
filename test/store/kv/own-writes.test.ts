/** The lists and counts of a transaction see its earlier writes, and do not scan their prefix. */
import { expect, test } from "bun:test";
import { LEVEL_MAX } from "../../../src/model/levels";
import { isWithin } from "../../../src/model/txn";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { decideReadOnly } from "../../../src/store/kv/read-only-txn";
import { findTxnResult } from "../../../src/store/kv/txn-results";
import { buildTxnResult } from "../../support/projection-reads";
import { seededRandom } from "../../support/seeded-random";
import { AppliedLog, text } from "./applied-log";

const put = (key: string, value = "new") => ({
  op: "put",
  key,
  value: text(value),
  lease: 0,
  wantsPrevious: false,
});
const remove = (span: object) => ({ op: "delete", ...span, wantsPrevious: false });
const list = (span: object, limit: number, selection?: object) => ({
  op: "range",
  ...span,
  options: { limit, revision: 0, keysOnly: false, countOnly: false },
  selection,
});
const txn = (success: object[], compares: object[] = []) => ({
  op: "txn",
  idempotencyKey: null,
  compares,
  success,
  failure: [],
});
const DESCENDING = {
  sortBy: "key",
  isDescending: true,
  createMin: 0,
  createMax: 9,
  modMin: 0,
  modMax: 9,
};

function storeWith(keys: readonly string[]) {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command({ op: "raiseLevel", idempotencyKey: null, level: LEVEL_MAX });
  log.command(txn(keys.map((key) => put(key, "old"))));
  return { kv, log };
}

const KEYS = Array.from({ length: 2000 }, (_, at) => `p/${1000 + at}`);
const PREFIX = { key: "p/", end: "p0" };
const unitsOf = (work: Iterable<number>) => [...work].reduce((sum, units) => sum + units, 0);

test.each([
  ["after a put", [put("p/0"), list(PREFIX, 1)], 2001],
  ["between two puts", [put("p/2500+"), list(PREFIX, 1), put("p/0")], 2001],
  ["in reverse between two puts", [put("p/0"), list(PREFIX, 1, DESCENDING), put("p/9")], 2001],
  ["after a large delete", [remove({ key: "p/", end: "p/2900" }), list(PREFIX, 1)], 100],
  [
    "between a large delete and a put",
    [remove({ key: "p/", end: "p/2900" }), list(PREFIX, 1), put("p/9")],
    100,
  ],
])("a list of one key %s does constant work", (_, operations, count) => {
  const { kv, log } = storeWith(KEYS);
  const stored = log.command(txn(operations));
  expect(unitsOf(findTxnResult(kv.openRead(), txn(operations), stored, Infinity))).toBeLessThan(20);
  expect(buildTxnResult(kv, txn(operations), stored).results[1]).toMatchObject({
    count,
    more: true,
  });
});

test.each([
  [1999, "1"],
  [2000, "0"],
])("a condition on the count %d does constant work", (operand, path) => {
  const { kv, log } = storeWith(KEYS);
  log.delete("p/1500");
  const compares = [{ ...PREFIX, target: "count", relation: "equal", operand }];
  expect(unitsOf(decideReadOnly(kv.openRead(), txn([], compares)))).toBeLessThan(5);
  const before = kv.workUnits;
  expect(log.command(txn([put("p/0")], compares))).toMatchObject({ path });
  expect(kv.workUnits - before).toBeLessThan(5);
});

test("every list returns what a sorted map has at that point of the transaction", () => {
  const { pick, random } = seededRandom();
  const names = [..."abcdefgh"].flatMap((name) => [name, `${name}\0`, `${name}\xff`]);
  const drawSpan = () => ({ key: pick(["", ...names]), end: pick(["", null, ...names]) });
  for (let round = 0; round < 150; round++) {
    const model = new Map(names.filter(() => random() < 0.6).map((key) => [key, "old"]));
    const { kv, log } = storeWith([...model.keys()]);
    const steps: { operation: object; expected: object }[] = [];
    const deleted = [];
    while (steps.length < 8) {
      const [span, kind] = [drawSpan(), pick(["put", "put", "delete", "list", "list"])];
      const keys = [...model.keys()].filter((key) => isWithin(key, span)).sort();
      if (kind === "list") {
        const [limit, selection] = [pick([1, 2, 99]), pick([undefined, DESCENDING])];
        if (selection !== undefined) keys.reverse();
        const items = keys.slice(0, limit).map((key) => ({ key, value: text(model.get(key)) }));
        const expected = { items, count: keys.length, more: keys.length > limit };
        steps.push({ operation: list(span, limit, selection), expected });
      } else if (kind === "delete" && keys.every((key) => model.get(key) === "old")) {
        for (const key of keys) model.delete(key);
        deleted.push(span);
        steps.push({ operation: remove(span), expected: { deleted: keys.length } });
      } else if (
        span.key !== "" &&
        model.get(span.key) !== "new" &&
        !deleted.some((one) => isWithin(span.key, one))
      ) {
        model.set(span.key, "new");
        steps.push({ operation: put(span.key), expected: { op: "put" } });
      }
    }
    const command = txn(steps.map(({ operation }) => operation));
    const stored = log.command(command);
    log.set(pick(names), "later");
    expect(buildTxnResult(kv, command, stored).results).toMatchObject(
      steps.map(({ expected }) => expected),
    );
  }
});
