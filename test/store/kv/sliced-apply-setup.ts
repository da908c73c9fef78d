/** What the quick and the slow tests of `sliced-apply` share. */
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { AppliedLog, text } from "./applied-log";

export const put = (key, lease = 0) => ({
  op: "put",
  key,
  value: text(key),
  lease,
  wantsPrevious: false,
});
export const remove = (span) => ({ op: "delete", ...span, wantsPrevious: false });

export const exist = (span) => ({ ...span, target: "version", relation: "greater", operand: 0 });
export const txn = (success, compares = [], idempotencyKey = null) => ({
  op: "txn",
  idempotencyKey,
  compares,
  success,
  failure: [],
});
export const grant = (lease) => ({ op: "grant", idempotencyKey: null, lease, ttlMs: 5000 });

export function storeAt(level, wrap = (kv) => kv) {
  const kv = new KvProjection();
  const log = new AppliedLog(wrap(kv));
  log.command({ op: "raiseLevel", idempotencyKey: null, level });
  return { kv, log };
}
