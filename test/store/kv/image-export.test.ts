import { expect, test } from "bun:test";
import { runToEnd } from "../../../src/base/sliced";
import { LEVEL_MAX } from "../../../src/model/levels";
import { setTxn } from "../../../src/model/single-key";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { AppliedLog, text } from "./applied-log";

const command = (op: string, fields: object) => ({ op, idempotencyKey: null, ...fields });

/** Exports a key with a TTL of two seconds and one with five, beside the leases in `granted`. */
function exported(granted: readonly bigint[]) {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command(command("raiseLevel", { level: LEVEL_MAX }));
  for (const lease of granted) log.command(command("grant", { lease, ttlMs: 60_000 }));
  for (const ttlMs of [2000, 5000]) {
    log.command(command("txn", setTxn(`key ${ttlMs}`, text(""), undefined, 0, ttlMs)));
  }
  const image = runToEnd(kv.openImage(0));
  return { leases: image.leases, ids: Array.from(image.versions(), ({ lease }) => lease) };
}

test("the leases that stand in for TTLs avoid the IDs of granted leases", () => {
  const granted = exported([]).ids;
  const { ids, leases } = exported(granted);
  expect(leases.map(({ id }) => id)).toEqual([...granted, ...ids]);
  expect(new Set([...granted, ...ids]).size).toBe(4);
  expect(leases.map(({ ttlMs }) => ttlMs)).toEqual([60_000, 60_000, 2000, 5000]);
});
