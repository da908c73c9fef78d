/** Work that grows with the data must report it, or it would block the node instead of pausing. */
import { expect, test } from "bun:test";
import { runToEnd, type Sliced } from "../../../src/base/sliced";
import { LEVEL_MAX } from "../../../src/model/levels";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { findLeaseKeys } from "../../../src/store/kv/lease-keys";
import { decideReadOnly } from "../../../src/store/kv/read-only-txn";
import { findRange } from "../../../src/store/kv/reads";
import { encodeBackup } from "../../../src/store/snapshots/snapshot-format";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { about, collectItems, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog, text } from "./applied-log";

const COUNT = 100;
const KEYS = Array.from({ length: COUNT }, (_, at) => `k${String(at).padStart(3, "0")}`);
const ALL = { key: "k", end: "l" };
const command = (op: string, fields: object) => ({ op, idempotencyKey: null, ...fields });
const txn = (fields: object) =>
  command("txn", { compares: [], success: [], failure: [], ...fields });
const put = (key: string, lease = 0, value = key) => ({
  op: "put",
  key,
  value: text(value),
  lease,
  wantsPrevious: false,
});
const putAll = (lease: number, value?: string) =>
  txn({ success: KEYS.map((key) => put(key, lease, value)) });
const ALL_EXIST = { ...ALL, target: "version", relation: "greater", operand: 0 };
const REVOKE = command("revoke", { leases: [1], isExpiry: false });
const ACCOUNT = {
  ...{ id: 1, name: "ann", read: ["k"], write: ["k"], cluster: "none", roles: [] },
  ...{ acceptsCertificate: false, authMethod: { kind: "certificate" } },
};

/** A state with the leases 1 and 2, and `COUNT` keys that have lease 1. */
function filled() {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command(command("raiseLevel", { level: LEVEL_MAX }));
  for (const lease of [1, 2]) log.command(command("grant", { lease, ttlMs: 5000 }));
  log.command(putAll(1));
  const enableAccounts = () => {
    const access = { isEnabled: true, lastId: 1, accounts: [ACCOUNT], roles: [] };
    log.command(command("access", { expectedIndex: 0, access }));
  };
  return { enableAccounts, kv, log };
}

/** Returns the units of work per key. */
function unitsOf(work: Sliced<unknown>): number {
  let units = 0;
  for (const step of work) units += step;
  return Math.round(units / COUNT);
}

test.each([
  ["deleting a range", txn({ success: [{ op: "delete", ...ALL, wantsPrevious: false }] }), 1],
  ["comparing a range", txn({ compares: [ALL_EXIST] }), 1],
  // It collects, sorts and deletes the keys.
  ["revoking a lease", REVOKE, 3],
  ["expiring keys", command("expireKeys", { keys: KEYS }), 1],
  ["storing large values", putAll(0, "v".repeat(2040)), 2],
])("%s reports its work", (_, written, unitsPerKey) => {
  const { kv, log } = filled();
  const before = kv.workUnits;
  log.command(written);
  expect(Math.round((kv.workUnits - before) / COUNT)).toBe(unitsPerKey);
});

test("checking the rights to the keys of a lease, and freeing history, report their work", () => {
  const { enableAccounts, kv, log } = filled();
  enableAccounts();
  const before = kv.workUnits;
  expect(log.command(REVOKE, ACCOUNT.id)).toMatchObject({ changes: COUNT });
  expect(Math.round((kv.workUnits - before) / COUNT)).toBe(4);
  log.command(txn({ success: [put("k")] }), ACCOUNT.id);
  log.command(command("compact", { revision: kv.revision }));
  expect(Math.round((kv.workUnits - before) / COUNT)).toBe(6);
});

const sorted = { createMin: 0, createMax: 9, modMin: 0, modMax: 9, sortBy: "mod" };

test.each([
  ["a range", (kv) => findRange(kv.openRead(), ALL), 1],
  ["a sorted range", (kv) => findRange(kv.openRead(), { ...ALL, selection: sorted }), 3],
  ["a condition", (kv) => decideReadOnly(kv.openRead(), txn({ compares: [ALL_EXIST] })), 1],
  ["a lease", (kv) => findLeaseKeys(kv.openRead(), { lease: 1, keysMax: COUNT, filter: null }), 1],
  ["the head of a current backup", (kv) => kv.openBackupView(1).computeHead(), 0],
  ["an image", (kv) => kv.openImage(0), 1],
])("reading %s reports its work", (_, workOn, unitsPerKey) => {
  expect(unitsOf(workOn(filled().kv))).toBe(unitsPerKey);
});

test("the head of a backup at an earlier revision reports its work", () => {
  const { kv, log } = filled();
  log.set("later", "value");
  expect(unitsOf(kv.openBackupView(1).computeHead())).toBe(1);
});

test("counting at an old revision reports the keys that were deleted since", () => {
  const { kv, log } = filled();
  log.command(REVOKE);
  expect(
    unitsOf(findRange(kv.openRead(), { ...ALL, revision: 1, limit: 1, countsAll: true })),
  ).toBe(1);
});

test("a backup of a past state has its keys, except those whose lease has ended", () => {
  const { enableAccounts, kv, log } = filled();
  log.command(txn({ success: [put("leased", 2), put("plain", 0), put("deleted", 0)] }));
  log.delete("deleted");
  const { revision } = kv;
  const expected = collectItems(kv).slice(COUNT);
  log.command(REVOKE);
  for (const key of ["plain", "later"]) log.set(key, "new");
  enableAccounts();
  const view = kv.openBackupView(revision);
  log.command(command("compact", { revision: kv.revision }));
  const bytes = Buffer.concat([...encodeBackup(view, runToEnd(view.computeHead()), about)]);
  const makeProjection = () => new KvProjection();
  const { state } = loadSnapshot({ file: sourceOf(bytes), expected: {}, makeProjection });
  expect(collectItems(state)).toEqual(expected);
  expect([state.compactedRevision, state.changes.oldestRevision]).toEqual([revision, revision + 1]);
  expect([state.leases.size, state.access.isEnabled]).toEqual([1, true]);
  view.release();
  expect(kv.openRead().state.versions.heldCount).toBe(0);
});
