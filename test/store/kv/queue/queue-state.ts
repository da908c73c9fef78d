/** A projection at the latest level, with shorthands for the operations on the queue `q`. */
import { LEVEL_MAX } from "../../../../src/model/levels";
import { KvProjection } from "../../../../src/store/kv/kv-projection";
import { readRange } from "../../../support/projection-reads";
import { AppliedLog, text } from "../applied-log";

export const NOW_MS = 1_700_000_000_000;
export const workerId = (number) => `${number}`.padStart(32, "0");

export const addJob = (id, fields = {}) => ({
  op: "addJob",
  queue: "q",
  id,
  hasOwnId: true,
  value: text(id),
  delayMs: 0,
  priority: 0,
  onceMs: 0,
  replaces: false,
  ...fields,
});
export const claimJobs = (worker, max = 1, fields = {}) => ({
  op: "claimJobs",
  queue: "q",
  worker: workerId(worker),
  max,
  after: 0,
  takesSuspect: true,
  ttlMs: 60_000,
  ...fields,
});

export function queueState(afterEntry = () => {}) {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command({ op: "raiseLevel", level: LEVEL_MAX, idempotencyKey: null });
  const txn = (success, jobs, idempotencyKey = null) => {
    const result = log.command({
      op: "txn",
      idempotencyKey,
      compares: [],
      success,
      failure: [],
      jobs,
    });
    afterEntry();
    return result;
  };
  const run = (operations, context = {}, key = null) =>
    txn(
      operations,
      { wallMs: NOW_MS, writesNotes: true, stateKeys: [], revision: 0, ...context },
      key,
    );
  const keys = (prefix) =>
    readRange(kv, { key: prefix, end: `${prefix}\xff` })
      .items()
      .map(({ key }) => key);
  return {
    kv,
    run,
    keys,
    put: (...pairs) =>
      txn(
        pairs.map(([key, json]) => ({
          op: "put",
          key,
          value: { kind: "json", json },
          lease: 0,
          wantsPrevious: false,
        })),
      ),
    remove: (key) => txn([{ op: "delete", key, end: null, wantsPrevious: false }]),
    /** Returns the IDs in a folder, in the order of their keys. */
    ids: (folder) => keys(`q/${folder}`).map((key) => key.split("/").at(-1)),
  };
}
