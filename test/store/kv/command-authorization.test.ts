/** Tests authorization at apply time, which is independent of the receiving node's checks. */

import { expect, test } from "bun:test";
import { OPERATOR } from "../../../src/model/access";
import type { Account, Rights } from "../../../src/model/account";
import { textToKey } from "../../../src/model/key";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import type { Operation } from "../../../src/model/txn";
import { accountId, type LeaseId, logIndex, revision, term } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog, deleteCommand, keyIsAbsent, setCommand, text } from "./applied-log";

const ADMIN = accountId(1);
const WRITER = accountId(2);
const OUTSIDER = accountId(3);
const prefixes = (...texts: readonly string[]) => texts.map(textToKey);
const account = (id: number, rights: Partial<Rights>): Account => ({
  ...{ id: accountId(id), name: `account-${id}`, cluster: "none", read: [], write: [], ...rights },
  authMethod: { kind: "token", hash: `hash ${id}`, expiresMs: null },
});
const admin = account(ADMIN, { cluster: "administer", read: prefixes(""), write: prefixes("") });
const writer = account(WRITER, { read: prefixes("a/"), write: prefixes("a/") });
const outsider = account(OUTSIDER, { read: prefixes("b/"), write: prefixes("b/") });

function guarded(accounts: readonly Account[] = [admin, writer, outsider]) {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  log.command({ op: "raiseLevel", idempotencyKey: null, level: HISTORY_LEVEL });
  const setAccounts = (
    next: readonly Account[],
    isEnabled = true,
    expectedIndex = kv.access.index,
  ) =>
    log.command(
      {
        op: "access",
        idempotencyKey: null,
        expectedIndex,
        access: { accounts: next, isEnabled, lastId: accountId(next.length) },
      },
      kv.access.isEnabled ? ADMIN : undefined,
    );
  expect(setAccounts(accounts).kind).toBe("accessChanged");
  return { kv, log, setAccounts };
}
const forbidden = { kind: "refused", reason: "forbidden" };
/** Returns a copy of the state that was loaded from a snapshot. */
const restored = (kv: KvProjection): KvProjection => {
  const file = sourceOf(snapshotOf(kv).bytes);
  return loadSnapshot({ file, expected: {}, makeProjection: () => new KvProjection() }).state;
};

test("rejects a command applied after its right was removed, even if a node accepted it", () => {
  const { kv, log, setAccounts } = guarded();
  expect(log.command(setCommand("a/1", "1"), WRITER).kind).toBe("set");
  setAccounts([admin, outsider]);
  expect(log.command(setCommand("a/1", "2"), WRITER)).toMatchObject(forbidden);
  // A new account with the same name has a different ID.
  setAccounts([admin, outsider, { ...writer, id: accountId(4) }]);
  expect(log.command(setCommand("a/1", "3"), WRITER)).toMatchObject(forbidden);
  expect(kv.get(textToKey("a/1"))?.value).toEqual(text("1"));
});

test("rejects commands without an account, except internal ones", () => {
  const { log } = guarded();
  const lease = 9 as LeaseId;
  expect(log.command(setCommand("a/1", "1"))).toMatchObject(forbidden);
  expect(log.command(deleteCommand("a/1"))).toMatchObject(forbidden);
  const grant = { op: "grant", idempotencyKey: null, lease, ttlMs: 5000 } as const;
  expect(log.command(grant)).toMatchObject(forbidden);
  expect(log.command(grant, WRITER).kind).toBe("granted");
  const end = { op: "revoke", idempotencyKey: null, leases: [lease], isExpiry: false } as const;
  expect(log.command(end)).toMatchObject(forbidden);
  log.timeMs += 5000;
  expect(log.command({ ...end, isExpiry: true }).kind).toBe("revoked");
  const compact = { op: "compact", idempotencyKey: null, revision: 0 } as const;
  expect(log.command(compact).kind).toBe("compacted");
});

test("lets the operator account disable authentication and nothing else", () => {
  const { kv, log } = guarded();
  const { access, index: expectedIndex } = kv.access;
  expect(log.command(setCommand("a/1", "1"), OPERATOR)).toMatchObject(forbidden);
  const open = { ...access, isEnabled: false };
  const command = { op: "access", idempotencyKey: null, expectedIndex, access: open } as const;
  expect(log.command(command)).toMatchObject(forbidden);
  expect(log.command(command, OPERATOR).kind).toBe("accessChanged");
  expect(log.command(setCommand("a/1", "1")).kind).toBe("set");
});

test("does not cache a denial, so a retry succeeds once it is allowed", () => {
  const { log, setAccounts } = guarded();
  const keyed = setCommand("b/1", "1", { idempotencyKey: "once" });
  expect(log.command(keyed, WRITER)).toMatchObject(forbidden);
  setAccounts([admin, { ...writer, write: prefixes("") }]);
  expect(log.command(keyed, WRITER).kind).toBe("set");
});

test("requires read access for conditions and deletes", () => {
  const blind = account(4, { write: prefixes("a/") });
  const { log } = guarded([admin, blind]);
  const id = blind.id;
  expect(log.command(setCommand("a/1", "1"), id).kind).toBe("set");
  const ifAbsent = setCommand("a/2", "1", { condition: keyIsAbsent });
  expect(log.command(ifAbsent, id)).toMatchObject(forbidden);
  expect(log.command(deleteCommand("a/1"), id)).toMatchObject(forbidden);
});

const LEASE = 9 as LeaseId;
/** Sets a key that is attached to the lease. */
const attach = (key: string) => {
  const put = { op: "put", key: textToKey(key), value: text("1"), lease: LEASE } as const;
  const success: readonly Operation[] = [{ ...put, wantsPrevious: false }];
  return { op: "txn", idempotencyKey: null, compares: [], success, failure: [] } as const;
};
const grant = { op: "grant", idempotencyKey: null, lease: LEASE, ttlMs: 5000 } as const;

test("rejects revoking a lease with another account's key, and attaching to its lease", () => {
  const { log } = guarded();
  expect(log.command(grant, WRITER).kind).toBe("granted");
  const revoke = { op: "revoke", idempotencyKey: null, leases: [LEASE], isExpiry: false } as const;
  expect(log.command(attach("a/1"), WRITER)).toMatchObject({ changes: 1 });
  expect(log.command(attach("b/1"), OUTSIDER)).toMatchObject(forbidden);
  expect(log.command(revoke, OUTSIDER)).toMatchObject(forbidden);
  expect(log.command(revoke, WRITER)).toMatchObject({ kind: "revoked", changes: 1 });
});

test("authorizes lease use identically after loading a snapshot", () => {
  const owner = account(4, { read: prefixes("a/", "b/"), write: prefixes("a/", "b/") });
  const { kv, log } = guarded([admin, writer, outsider, owner]);
  log.command(grant, owner.id);
  for (const key of ["b/1", "a/1"]) log.command(attach(key), owner.id);
  const other = restored(kv);
  const copy = new AppliedLog(other);
  copy.lastIndex = log.lastIndex;
  for (const id of [WRITER, OUTSIDER]) {
    const answer = log.command(attach("a/2"), id);
    expect(copy.command(attach("a/2"), id)).toEqual(answer);
  }
  expect(other.stateHash).toBe(kv.stateHash);
});

test("rejects an account change based on outdated accounts", () => {
  const { kv, setAccounts } = guarded();
  const expectedIndex = kv.access.index;
  expect(setAccounts([admin], true, expectedIndex).kind).toBe("accessChanged");
  expect(setAccounts([admin, writer], true, expectedIndex)).toMatchObject({
    reason: "accessChanged",
  });
  expect(kv.access.access.accounts).toEqual([admin]);
});

test("keeps accounts in snapshots and across a restore", () => {
  const { kv, log } = guarded();
  const state = restored(kv);
  expect(state.stateHash).toBe(kv.stateHash);
  expect(state.access.access).toEqual(kv.access.access);
  expect(state.access.index).toBe(kv.access.index);
  const copy = new AppliedLog(state);
  copy.lastIndex = log.lastIndex;
  expect(copy.command(setCommand("b/1", "1"), WRITER)).toMatchObject(forbidden);
  state.rebase({ index: logIndex(1e9), term: term(1), revision: revision(1e9) });
  expect(state.access.isEnabled).toBe(true);
});

test("includes the accounts in the state hash", () => {
  const { stateHash } = guarded([admin]).kv;
  expect(guarded([admin]).kv.stateHash).toBe(stateHash);
  expect(guarded([admin, writer]).kv.stateHash).not.toBe(stateHash);
});

test("keeps the cached result of an account change in snapshots", () => {
  const { kv, log } = guarded();
  const command = {
    op: "access",
    idempotencyKey: "change",
    expectedIndex: kv.access.index,
    access: { accounts: [admin], isEnabled: true, lastId: accountId(3) },
  } as const;
  const answer = log.command(command, ADMIN);
  expect(answer.kind).toBe("accessChanged");
  const state = restored(kv);
  const retries = new AppliedLog(state);
  retries.lastIndex = state.appliedIndex;
  expect(retries.command(command, ADMIN)).toEqual(answer);
});
