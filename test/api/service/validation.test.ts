/** Every limit on a request accepts the largest allowed size and rejects the next one. */
import { describe, expect, test } from "bun:test";
import {
  assertPrefixSize,
  keyFromText,
  prefixFromText,
  validate,
} from "../../../src/api/service/validation";
import { RequestError } from "../../../src/model/errors";
import * as limits from "../../../src/model/limits";
import { setTxn } from "../../../src/model/single-key";

const { KEY_BYTES_MAX, LEASE_TTL_MS_MAX, SHORT_KEY_BYTES_MAX, VALUE_BYTES_MAX } = limits;
const SMALL = { txnOperationsMax: 3, requestBytesMax: 5000 };
const LARGE = { txnOperationsMax: 3, requestBytesMax: 8 * KEY_BYTES_MAX };
const LOCK_NAME_BYTES_MAX = SHORT_KEY_BYTES_MAX - 15;

const word = (length: number) => "k".repeat(length);
const text = (length: number) => ({ kind: "text", text: word(length) });
const times = <T>(length: number, make: (at: number) => T) =>
  Array.from({ length }, (_, at) => make(at));
const put = (key: string, bytes = 0) => ({ op: "put", key, value: text(bytes), lease: 0 });
const remove = (key: string, end: string | null = null) => ({ op: "delete", key, end });
const exists = (key: string) => ({ key, end: null, target: "version", operand: 0 });
const txn = (fields: object) => ({ op: "txn", compares: [], success: [], failure: [], ...fields });
const nested = (depth: number) => txn({ success: depth > 1 ? [nested(depth - 1)] : [] });

const request =
  (fields: object, requestLimits = LARGE, valueBytesMax = VALUE_BYTES_MAX) =>
  () =>
    validate(fields, requestLimits, valueBytesMax);
const write = (command: object, ...rest) =>
  request({ kind: "txn", command: { idempotencyKey: null, ...txn(command) } }, ...rest);
const set = (key: string, bytes: number, ...rest) => write(setTxn(key, text(bytes)), ...rest);
const grant = (fields: object) =>
  request({ kind: "grant", command: { idempotencyKey: null, ttlMs: 1, ...fields } });
const watch = (spans: readonly object[]) => request({ kind: "watch", spans });
const lock = (kind: string, fields: object) =>
  request({ kind, name: "n", value: text(0), idempotencyKey: null, lease: { id: 1 }, ...fields });

type Limit = readonly [name: string, min: number | null, max: number, (size: number) => () => void];
const LIMITS: readonly Limit[] = [
  ["the key of a set", 1, KEY_BYTES_MAX, (size) => set(word(size), 0)],
  ["the value of a set", null, 9000, (size) => set(word(SHORT_KEY_BYTES_MAX), size, SMALL, 9000)],
  ["a key whose value exceeds the total", 1, 1024, (size) => set(word(size), 9000, SMALL)],
  ["a set with a long key", null, 3000, (size) => set(word(2000), size, SMALL)],
  ["a written key", 1, KEY_BYTES_MAX, (size) => write({ success: [put(word(size)), put("a")] })],
  ["a compared key", 1, KEY_BYTES_MAX, (size) => write({ compares: [exists(word(size))] })],
  ["a prefix", null, KEY_BYTES_MAX, (size) => write({ success: [remove(word(size), "")] })],
  ["a value", null, 70, (size) => write({ success: [put("a", size), put("b")] }, SMALL, 70)],
  ["a transaction", null, 4998, (size) => write({ success: [put("a", size), put("b")] }, SMALL)],
  ["the key of a lone put", 1, 1024, (size) => write({ failure: [put(word(size), 9000)] }, SMALL)],
  ["conditions", null, 3, (size) => write({ compares: times(size, () => exists("a")) })],
  ["operations", null, 3, (size) => write({ failure: times(size, (at) => put(`${at}`)) })],
  [
    "nesting",
    null,
    limits.TXN_DEPTH_MAX,
    (n) => write(nested(n), { ...LARGE, txnOperationsMax: 9 }),
  ],
  ["the key of a history", 1, KEY_BYTES_MAX, (n) => request({ kind: "history", key: word(n) })],
  ["watched spans", 1, limits.WATCH_SPANS_MAX, (size) => watch(times(size, () => remove("a")))],
  ["a watched key", 1, KEY_BYTES_MAX, (size) => watch([remove("a"), remove(word(size))])],
  ["a watched prefix", null, KEY_BYTES_MAX, (size) => watch([remove(word(size), "")])],
  ["the TTL of a lease", 0, LEASE_TTL_MS_MAX, (ttlMs) => grant({ ttlMs })],
  ["an idempotency key", 1, 128, (size) => grant({ idempotencyKey: word(size) })],
  ["a page of leases", 1, limits.LIST_ITEMS_MAX, (limit) => request({ kind: "leases", limit })],
  ["the TTL of a lock", 0, LEASE_TTL_MS_MAX, (ttlMs) => lock("lock", { lease: { ttlMs } })],
  ["a lock's idempotency key", 1, 128, (size) => lock("lock", { idempotencyKey: word(size) })],
  ...["lock", "proclaim"].map((kind) => [
    `the value of ${kind}`,
    null,
    VALUE_BYTES_MAX,
    (size: number) => lock(kind, { value: text(size) }),
  ]),
  ...["lock", "proclaim", "unlock", "lockQueue", "observe"].map((kind) => [
    `the name of ${kind}`,
    1,
    LOCK_NAME_BYTES_MAX,
    (size: number) => lock(kind, { name: word(size) }),
  ]),
  ["a key in text", 1, KEY_BYTES_MAX, (size) => () => keyFromText(word(size))],
  ["a prefix in text", null, KEY_BYTES_MAX, (size) => () => prefixFromText(word(size))],
  ["a prefix of a right", null, SHORT_KEY_BYTES_MAX, (size) => () => assertPrefixSize(size)],
];

test.each(LIMITS)("the limit on %s is exact", (_, min, max, check) => {
  expect(check(min ?? 0)).not.toThrow();
  expect(check(max)).not.toThrow();
  expect(check(max + 1)).toThrow(RequestError);
  if (min !== null) expect(check(min - 1)).toThrow(RequestError);
});

describe("two operations of a branch", () => {
  const writers = [put("b"), { op: "touch", key: "b" }, { op: "increment", key: "b", by: 1 }];
  const deleters = [remove("b"), remove("a", "c")];
  const others = [put("c"), remove("a", "b"), txn({})];
  const forms = (operation: object) => [
    operation,
    txn({ success: [operation] }),
    txn({ success: [operation], failure: [operation] }),
    txn({ failure: [operation] }),
  ];

  test("conflict if one writes a key that the other writes or deletes", () => {
    const all = [...writers, ...deleters, ...others];
    const roomy = { ...LARGE, txnOperationsMax: 9 };
    for (const [one, other] of all.flatMap((one) => all.map((other) => [one, other]))) {
      const pair = [one, other];
      const isSameKey = pair.every((operation) => !others.includes(operation));
      const conflicts =
        (isSameKey && pair.some((operation) => writers.includes(operation))) ||
        pair.every((operation) => operation === others[0]);
      for (const [at, form] of forms(one).entries()) {
        const check = write(
          { [at % 2 ? "success" : "failure"]: [form, forms(other)[3 - at]] },
          roomy,
        );
        if (conflicts) expect(check).toThrow(/two operations of the transaction write the key/);
        else expect(check).not.toThrow();
      }
    }
  });
});
