/** From level 5 on, leases and idempotency keys belong to the account that first used them. */
import { describe, expect, test } from "bun:test";
import type { Account, Rights } from "../../../src/model/account";
import type { Command } from "../../../src/model/command";
import { textToKey } from "../../../src/model/key";
import {
  HISTORY_LEVEL,
  OWNER_LEVEL,
  PARTIAL_PUT_RIGHTS_LEVEL,
  REMOVED_OWNER_LEVEL,
} from "../../../src/model/levels";
import { ALWAYS, IF_ABSENT, setTxn } from "../../../src/model/single-key";
import { accountId, leaseId, NO_LEASE } from "../../../src/model/types";
import { IDEMPOTENCY_LIMITS } from "../../../src/store/kv/idempotency";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog, text } from "./applied-log";

function account(id: number, name: string, prefix: string | null, rights: Partial<Rights> = {}) {
  const keys = prefix === null ? [] : [textToKey(prefix)];
  const authMethod = { kind: "certificate" } as const;
  return {
    id: accountId(id),
    name,
    authMethod,
    cluster: "none",
    read: keys,
    write: keys,
    ...rights,
  } as const;
}
const admin = account(1, "admin", "", { cluster: "administer" });
const owner = account(2, "owner", "a/");
const colleague = account(3, "colleague", "a/jobs/");
const unrelated = account(4, "unrelated", "b/", { read: [textToKey("")] });
const writeOnly = account(5, "write-only", "w/", { read: [] });
const keylessAdmin = account(6, "keyless", null, { cluster: "administer" });
const ALL = [admin, owner, colleague, unrelated, writeOnly, keylessAdmin];

const LEASE = leaseId(9000);
const grant = (idempotencyKey: string | null = null, lease = LEASE) =>
  ({ op: "grant", idempotencyKey, lease, ttlMs: 5000 }) as const;
const revoke = { op: "revoke", idempotencyKey: null, leases: [LEASE], isExpiry: false } as const;
const set = (key: string, idempotencyKey: string | null, lease = NO_LEASE, when = ALWAYS) =>
  ({ op: "txn", idempotencyKey, ...setTxn(textToKey(key), text("1"), when, lease) }) as const;
const attach = (key: string) => set(key, null, LEASE);
const FORBIDDEN = { kind: "refused", reason: "forbidden" };

function cluster(level = OWNER_LEVEL, limits = IDEMPOTENCY_LIMITS) {
  const kv = new KvProjection(limits);
  const log = new AppliedLog(kv);
  const as = ({ id }: Account, command: Command) => log.command(command, id);
  const raise = (to: number) => log.command({ op: "raiseLevel", idempotencyKey: null, level: to });
  const setAccounts = (accounts: readonly Account[], isEnabled = true) => {
    const access = { accounts, isEnabled, lastId: accountId(100) };
    as(admin, { op: "access", idempotencyKey: null, expectedIndex: kv.access.index, access });
  };
  raise(level);
  setAccounts(ALL);
  return { as, kv, log, raise, setAccounts };
}

describe("a lease", () => {
  test("cannot be revoked, used or granted again by an unrelated account", () => {
    const { as } = cluster();
    as(owner, grant());
    expect(as(unrelated, revoke)).toMatchObject(FORBIDDEN);
    expect(as(unrelated, attach("b/1"))).toMatchObject(FORBIDDEN);
    expect(as(unrelated, grant())).toMatchObject({ reason: "leaseExists" });
    expect(as(owner, revoke).kind).toBe("revoked");
  });

  test("is shared by accounts with a common writable prefix, and with administrators", () => {
    const { as } = cluster();
    as(owner, grant());
    expect(as(colleague, attach("a/jobs/1"))).toMatchObject({ changes: 1 });
    expect(as(colleague, revoke)).toMatchObject({ kind: "revoked", changes: 1 });
    as(owner, grant());
    expect(as(keylessAdmin, revoke).kind).toBe("revoked");
  });

  test("keeps its owner through renewals and a new secret", () => {
    const { as, log, setAccounts } = cluster();
    as(owner, grant());
    log.command({ op: "renew", idempotencyKey: null, leases: [LEASE] });
    const renewed = { ...owner, id: accountId(50) };
    setAccounts([admin, renewed, unrelated]);
    expect(as(unrelated, revoke)).toMatchObject(FORBIDDEN);
    expect(as(renewed, revoke).kind).toBe("revoked");
  });

  test("can be used by the account that replaces its owner", () => {
    const { as, setAccounts } = cluster();
    as(owner, grant());
    as(owner, attach("a/1"));
    const successor = account(50, "successor", "a/");
    setAccounts([admin, successor, unrelated]);
    expect(as(unrelated, attach("b/1"))).toMatchObject(FORBIDDEN);
    expect(as(successor, attach("a/2"))).toMatchObject({ changes: 1 });
  });

  test("has no owner if it was granted before level 5 or without authentication", () => {
    const { as, raise, setAccounts } = cluster(HISTORY_LEVEL);
    as(owner, grant());
    raise(OWNER_LEVEL);
    expect(as(unrelated, revoke).kind).toBe("revoked");
    setAccounts(ALL, false);
    as(owner, grant());
    setAccounts(ALL);
    expect(as(unrelated, revoke).kind).toBe("revoked");
  });

  test("accepts unconditional sets from a write-only account from level 5 on", () => {
    const { as, raise } = cluster(HISTORY_LEVEL);
    as(writeOnly, grant(null, leaseId(1)));
    expect(as(writeOnly, set("w/1", null, leaseId(1)))).toMatchObject(FORBIDDEN);
    raise(OWNER_LEVEL);
    as(writeOnly, grant());
    for (const key of ["w/1", "w/2"]) expect(as(writeOnly, attach(key)).kind).toBe("txn");
    expect(as(writeOnly, set("w/3", null, LEASE, IF_ABSENT))).toMatchObject(FORBIDDEN);
    expect(as(writeOnly, attach("a/1"))).toMatchObject(FORBIDDEN);
  });

  test("accepts a put that keeps the value from a write-only account from level 6 on", () => {
    const { as, raise } = cluster();
    const key = textToKey("w/1");
    const put = { op: "put", key, value: null, lease: LEASE, wantsPrevious: false } as const;
    const txn = {
      op: "txn",
      idempotencyKey: null,
      compares: [],
      success: [put],
      failure: [],
    } as const;
    as(writeOnly, grant());
    as(writeOnly, set("w/1", null));
    expect(as(writeOnly, txn)).toMatchObject(FORBIDDEN);
    raise(PARTIAL_PUT_RIGHTS_LEVEL);
    expect(as(writeOnly, txn)).toMatchObject({ changes: 1 });
    const compare = { key, end: null, target: "version", relation: "equal", operand: 2 } as const;
    const remove = { op: "delete", key, end: null, wantsPrevious: false } as const;
    as(unrelated, grant(null, leaseId(1)));
    for (const more of [
      { compares: [compare] },
      { failure: [remove] },
      { success: [put, { ...remove, key: textToKey("a/1") }] },
      { success: [{ ...put, lease: leaseId(1) }] },
    ]) {
      expect(as(writeOnly, { ...txn, ...more })).toMatchObject(FORBIDDEN);
    }
  });
});

describe("an idempotency key", () => {
  test("is not used up by an unrelated account", () => {
    const { as, kv } = cluster();
    const first = as(unrelated, set("b/1", "key"));
    const second = as(owner, set("a/1", "key"));
    expect(second).toMatchObject({ kind: "set", revision: 2 });
    expect(as(unrelated, set("b/1", "key"))).toEqual(first);
    expect(as(owner, set("a/1", "key"))).toEqual(second);
    expect(as(admin, set("c/1", "key")).kind).toBe("set");
    expect(kv.revision).toBe(3);
  });

  test("reports a different command of the same or a related account", () => {
    const { as } = cluster();
    as(owner, set("a/1", "key"));
    expect(as(owner, set("a/2", "key")).kind).toBe("idempotencyMismatch");
    expect(as(colleague, set("a/jobs/1", "key")).kind).toBe("idempotencyMismatch");
  });

  test("does not give a lease to an unrelated account", () => {
    const { as, setAccounts } = cluster();
    const command = grant("key", NO_LEASE);
    const first = as(owner, command);
    const second = as(unrelated, command);
    expect(second.index).toBeGreaterThan(first.index);
    expect(as(colleague, command)).toEqual(first);
    const widened = account(4, "unrelated", "");
    setAccounts([admin, owner, widened]);
    expect(as(widened, command)).toEqual(second);
  });

  const successor = account(50, "successor", "a/");
  test.each([
    ["a new secret", [], { ...owner, id: accountId(50) }],
    ["a switch to a related account", [owner], successor],
    ["the removal of the first account", [], successor],
  ] as const)("applies a retry once after %s", (_, others, retrying) => {
    const { as, setAccounts } = cluster();
    const commands = [set("a/1", "set"), grant("grant", NO_LEASE)];
    const first = commands.map((command) => as(owner, command));
    setAccounts([admin, ...others, retrying]);
    expect(commands.map((command) => as(retrying, command))).toEqual(first);
  });

  test("applies a retry once after the first account has lost its rights", () => {
    const { as, setAccounts } = cluster();
    const first = as(owner, set("a/1", "key"));
    setAccounts([admin, account(2, "owner", null), successor]);
    expect(as(successor, set("a/1", "key"))).toEqual(first);
  });

  test("applies a retry once across the raise to level 5 and the end of authentication", () => {
    const { as, log, raise, setAccounts } = cluster(HISTORY_LEVEL);
    const before = as(owner, set("a/1", "before"));
    raise(OWNER_LEVEL);
    expect(as(owner, set("a/1", "before"))).toEqual(before);
    const after = as(owner, set("a/1", "after"));
    setAccounts(ALL, false);
    expect(log.command(set("a/1", "after"))).toEqual(after);
  });

  test("is evicted for one account at a time", () => {
    const { as, log } = cluster(OWNER_LEVEL, {
      ageMsMin: 0,
      newerKeysMin: 1,
      evictionsPerEntryMax: 4,
    });
    as(unrelated, set("b/1", "key"));
    const kept = as(owner, set("a/1", "key"));
    log.timeMs++;
    expect(as(owner, set("a/1", "key"))).toEqual(kept);
    expect(as(unrelated, set("b/1", "key"))).toMatchObject({ index: log.lastIndex });
  });
});

test("owners are part of snapshots and of the state hash", () => {
  const { as, kv, log } = cluster();
  as(owner, grant("key"));
  const first = as(unrelated, set("b/1", "key"));
  const file = sourceOf(snapshotOf(kv).bytes);
  const { state } = loadSnapshot({ file, expected: {}, makeProjection: () => new KvProjection() });
  expect(state.stateHash).toBe(kv.stateHash);
  const copy = new AppliedLog(state);
  copy.lastIndex = log.lastIndex;
  expect(copy.command(revoke, unrelated.id)).toMatchObject(FORBIDDEN);
  expect(copy.command(set("b/1", "key"), unrelated.id)).toEqual(first);

  const hashes = [owner, unrelated].map((one) => {
    const other = cluster();
    other.as(one, grant());
    return other.kv.stateHash;
  });
  expect(hashes[0]).not.toBe(hashes[1]);
});

describe("removing an account", () => {
  const open = { op: "openSession", idempotencyKey: null, nonce: "a".repeat(11) } as const;

  /** Each account has an empty session, and empty leases of 60 s and of one hour. */
  function holding(level: number) {
    const world = cluster(level);
    for (const one of [owner, unrelated, keylessAdmin]) {
      world.as(one, open);
      for (const ttlMs of [60_000, 3_600_000]) world.as(one, { ...grant(null, NO_LEASE), ttlMs });
    }
    const held = ({ name }: Account) => {
      const { leases, results, sessions } = world.kv.holdings.of(name);
      return { leases, sessions, results };
    };
    return { ...world, held };
  }

  test("frees its empty leases and sessions, except short leases that a successor can use", () => {
    const { held, kv, setAccounts } = holding(REMOVED_OWNER_LEVEL);
    setAccounts([admin, unrelated]);
    expect([owner, unrelated, keylessAdmin].map(held)).toEqual([
      { leases: 1, sessions: 0, results: 0 },
      { leases: 2, sessions: 1, results: 0 },
      { leases: 0, sessions: 0, results: 0 },
    ]);
    expect([kv.leases.size, kv.sessionCount, kv.holdings.byOwner.size]).toEqual([3, 1, 2]);
    const file = sourceOf(snapshotOf(kv).bytes);
    const { state } = loadSnapshot({
      file,
      expected: {},
      makeProjection: () => new KvProjection(),
    });
    expect([state.stateHash, state.holdings.byOwner]).toEqual([kv.stateHash, kv.holdings.byOwner]);
  });

  test("keeps a lease with keys, and the results that a retry needs", () => {
    const { as, held, kv, setAccounts } = holding(REMOVED_OWNER_LEVEL);
    as(owner, { ...grant(), ttlMs: 3_600_000 });
    as(owner, attach("a/lock"));
    const write = set("a/jobs/1", `bs1-${as(owner, open).index}-${open.nonce}.0.1`);
    const first = as(owner, write);
    setAccounts([admin, colleague]);
    expect(held(owner)).toEqual({ leases: 2, sessions: 1, results: 1 });
    expect(kv.get(textToKey("a/lock"))?.lease).toBe(LEASE);
    expect(as(colleague, write)).toEqual(first);
  });

  test("frees nothing at an earlier level, or if only its secret changes", () => {
    const [earlier, current] = [holding(OWNER_LEVEL), holding(REMOVED_OWNER_LEVEL)];
    earlier.setAccounts([admin]);
    current.setAccounts([admin, { ...owner, id: accountId(50) }]);
    for (const { held } of [earlier, current]) {
      expect(held(owner)).toEqual({ leases: 2, sessions: 1, results: 0 });
    }
  });
});
