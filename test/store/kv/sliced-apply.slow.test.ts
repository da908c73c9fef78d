/** The slow cases of `sliced-apply.test.ts`. */

import { expect, test } from "bun:test";
import { spanOfPrefix } from "../../../src/model/txn";
import { LEVEL_4_KEYS_MAX } from "../../../src/store/kv/level-4-limits";
import { exist, grant, put, remove, storeAt, txn } from "./sliced-apply-setup";

test("level 5 limits neither compared keys, deleted keys nor the keys of a lease", () => {
  const { kv, log } = storeAt(5);
  const count = LEVEL_4_KEYS_MAX + 1;
  log.command(grant(7));
  log.command(txn(Array.from({ length: count - 1 }, (_, at) => put(`${at}`, 7))));
  expect(log.command(txn([put("last", 7)]))).toMatchObject({ changes: 1 });
  const all = spanOfPrefix("");
  expect(log.command(txn([remove(all)], [exist(all)]))).toMatchObject({ changes: count });
  expect(kv.size).toBe(0);
});
