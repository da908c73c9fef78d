/** Tests the limits on keys per transaction at level 4, which all releases must apply alike. */
import { expect, test } from "bun:test";
import { endOfPrefix, textToKey } from "../../../src/model/key";
import type { Compare, Operation } from "../../../src/model/txn";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { LEVEL_4_KEYS_MAX } from "../../../src/store/kv/level-4-limits";
import { AppliedLog, text } from "./applied-log";

const below = (prefix: string) => {
  const key = textToKey(prefix);
  return { key, end: endOfPrefix(key) ?? textToKey("") };
};
const remove = (prefix: string): Operation => ({
  op: "delete",
  ...below(prefix),
  wantsPrevious: false,
});
const exist = (prefix: string): Compare => ({
  ...below(prefix),
  target: "version",
  relation: "greater",
  operand: 0,
});
const put = (name: string): Operation => ({
  op: "put",
  key: textToKey(name),
  value: text(""),
  lease: 0,
  wantsPrevious: false,
});

test("prefix deletes and conditions are limited to 100,000 keys in total", () => {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command({ op: "raiseLevel", idempotencyKey: null, level: 4 });
  const fold = (compares: readonly Compare[], success: readonly Operation[]) =>
    log.command({ op: "txn", idempotencyKey: null, compares, success, failure: [] });
  const half = LEVEL_4_KEYS_MAX / 2;
  const count = LEVEL_4_KEYS_MAX + 1;
  const names = Array.from({ length: count }, (_, at) => `${at < half ? 0 : 1}/${1e6 + at}`);
  fold([], names.map(put));

  const refused = { kind: "refused", reason: "tooManyKeys" };
  expect(fold([], [remove("")])).toMatchObject(refused);
  expect(fold([], [remove("0/"), remove("1/")])).toMatchObject(refused);
  expect(fold([exist("")], [put("new")])).toMatchObject(refused);
  expect(fold([exist("0/"), exist("1/")], [put("new")])).toMatchObject(refused);
  expect(kv.size).toBe(count);

  // Tombstones have a low weight, or a store could not be emptied in several deletes.
  expect(fold([exist("0/")], [remove("0/")])).toMatchObject({ path: "1", changes: half });
  expect(fold([exist("")], [remove("")])).toMatchObject({ path: "1", changes: half + 1 });
});

test("a freed key does not count toward the limit while a snapshot pins it", () => {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command({ op: "raiseLevel", idempotencyKey: null, level: 4 });
  log.set("gone", "");
  const cut = kv.openView();
  log.delete("gone");
  log.set("here", "");
  log.command({ op: "compact", idempotencyKey: null, revision: kv.revision });
  const fold = (success: readonly Operation[]) =>
    log.command({ op: "txn", idempotencyKey: null, compares: [], success, failure: [] });
  fold(Array.from({ length: LEVEL_4_KEYS_MAX - 1 }, (_, at) => put(`${at}`)));
  expect(fold([remove("")])).toMatchObject({ changes: LEVEL_4_KEYS_MAX });
  cut.release();
});
