import { describe, expect, test } from "bun:test";
import { provisionalId } from "../../../src/model/cluster-id";
import { StartupError } from "../../../src/model/errors";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import {
  accountId,
  clusterId,
  diskId,
  leaseId,
  logIndex,
  revision,
} from "../../../src/model/types";
import type { StoreOptions } from "../../../src/store/directory/open-store";
import { RESTORE_STEP } from "../../../src/store/directory/restore";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { randomFrom } from "../../support/seeded-random";
import { AppliedLog, setCommand } from "../kv/applied-log";
import { collectItems, foldOf, SnapshotRig, snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { founders } from "../store-rig";

const backup = snapshotOf(foldOf(30), { clusterId: clusterId("old") });
const restoredClusterId = (checksum: number) => clusterId(`${checksum}`.padStart(32, "c"));
const options: Partial<StoreOptions> = {
  clusterId: clusterId("c"),
  resolveClusterId: (_, backup) => (backup === null ? clusterId("c") : restoredClusterId(backup)),
  restoreFrom: sourceOf(backup.bytes),
};

function startupError(rig: SnapshotRig, changed: Partial<StoreOptions> = {}): StartupError {
  try {
    rig.open({ ...options, ...changed });
  } catch (error) {
    if (error instanceof StartupError) return error;
    throw error;
  }
  return expect.unreachable();
}

describe("a directory restored from a backup", () => {
  test("has the same keys, with a much higher revision and log index", () => {
    const rig = new SnapshotRig(options);
    const { identity, projection, recovered } = rig.open();
    const old = foldOf(30);
    expect(collectItems(projection)).toEqual(collectItems(old));
    expect(projection.revision).toBe((old.revision + RESTORE_STEP) as typeof old.revision);
    expect(projection.appliedIndex).toBe(logIndex(1_000_000_030));
    expect(identity).toMatchObject({
      clusterId: provisionalId(restoredClusterId(backup.info.checksum)),
      restoredFrom: backup.info.checksum,
      founders,
    });
    expect(recovered).toMatchObject({
      hardState: { term: 1, votedFor: null },
      base: { index: 30 + RESTORE_STEP, term: 1 },
      entries: [],
      lostUpTo: null,
      damagedSnapshots: [],
      discarded: null,
      snapshot: { configuration: { index: 0, configuration: founders }, timeMs: old.lastTimeMs },
    });
  });

  test("keeps the backup's accounts", () => {
    const old = new KvProjection();
    const log = new AppliedLog(old);
    log.command({ op: "raiseLevel", idempotencyKey: null, level: HISTORY_LEVEL });
    const authMethod = { kind: "token", hash: "hash", expiresMs: null } as const;
    const rights = { read: [], write: [], cluster: "administer" } as const;
    const admin = { id: accountId(1), name: "admin", authMethod, ...rights };
    const access = { isEnabled: true, lastId: admin.id, accounts: [admin] };
    log.command({ op: "access", idempotencyKey: null, expectedIndex: logIndex(0), access });
    const restoreFrom = sourceOf(snapshotOf(old, { clusterId: clusterId("old") }).bytes);
    const { projection } = new SnapshotRig({ ...options, restoreFrom }).open();
    expect(projection.access.access).toEqual(access);
  });

  test("retires the leases of locks after one full TTL, also if it is restored again", () => {
    const old = new KvProjection();
    const log = new AppliedLog(old);
    log.command({ op: "raiseLevel", idempotencyKey: null, level: HISTORY_LEVEL });
    const startMs = log.timeMs;
    for (const [id, key] of [
      [26, "lock/1a"],
      [27, "election/27"],
      [28, "services/a"],
    ] as const) {
      const lease = leaseId(id);
      log.command({ op: "grant", idempotencyKey: null, lease, ttlMs: 9000 });
      const set = setCommand(key, "");
      log.command({ ...set, success: [{ ...set.success[0], lease }] });
    }
    log.timeMs += 4000;
    log.noop();
    const restore = (state: KvProjection) => {
      const restoreFrom = sourceOf(snapshotOf(state, { clusterId: clusterId("old") }).bytes);
      return new SnapshotRig({ ...options, restoreFrom }).open().projection;
    };
    for (const restored of [restore(old), restore(restore(old))]) {
      expect(collectItems(restored)).toEqual(collectItems(old));
      expect([26, 27, 28].map((id) => restored.leases.get(leaseId(id)))).toMatchObject([
        { ttlMs: 0, deadlineMs: startMs + 13_000 },
        { ttlMs: 0, deadlineMs: startMs + 13_000 },
        { ttlMs: 9000, deadlineMs: startMs + 9000 },
      ]);
    }
  });

  test("has no history, so an old watch cannot silently miss changes", () => {
    const old = new KvProjection();
    const log = new AppliedLog(old);
    log.command({ op: "raiseLevel", idempotencyKey: null, level: 4 } as const);
    for (const value of ["1", "2"]) log.set("a", value);
    log.delete("a");
    log.set("b", "1");
    const restoreFrom = sourceOf(snapshotOf(old, { clusterId: clusterId("old") }).bytes);
    const { projection } = new SnapshotRig({ ...options, restoreFrom }).open();
    expect(projection.compactedRevision).toBe(projection.revision);
    expect(projection.changes.oldestRevision).toBe(revision(4 + RESTORE_STEP + 1));
    expect(projection.historyBytes).toBe(0);
  });

  test("is identical on all founders, also after further writes", () => {
    const rigs = [1, 2].map(
      (place) => new SnapshotRig({ ...options, generateDiskId: () => diskId(`d${place}`) }),
    );
    const hashes = rigs.map((rig) => {
      rig.open();
      rig.append(5);
      rig.close();
      return rig.open().projection.stateHash;
    });
    expect(new Set(hashes).size).toBe(1);
    expect(rigs[0]?.opened.store.lastIndex).toBe(logIndex(35 + RESTORE_STEP));
    expect(rigs[0]?.opened.snapshots.published).toEqual(rigs[1]?.opened.snapshots.published ?? []);
  });

  test("drops the cached results of the old cluster", () => {
    const rig = new SnapshotRig(options);
    const { projection } = rig.open();
    expect(projection.cachedResultCount).toBe(0);
    const log = new AppliedLog(projection);
    log.lastIndex = projection.appliedIndex;
    const retried = log.set("retried", "1", { idempotencyKey: "retry 3" });
    expect(retried).toMatchObject({ kind: "set", index: 31 + RESTORE_STEP });
    expect(foldOf(30).cachedResultCount).toBeGreaterThan(0);
  });

  test("reopens with or without --restore", () => {
    const rig = new SnapshotRig(options);
    const first = rig.open();
    rig.append(3);
    rig.close();
    for (const restoreFrom of [null, sourceOf(backup.bytes)]) {
      const later = rig.open({ restoreFrom });
      expect(later.identity).toEqual({
        ...first.identity,
        incarnation: later.identity.incarnation,
      });
      expect(later.projection.appliedIndex).toBe(logIndex(33 + RESTORE_STEP));
      rig.close();
    }
    const wrong = startupError(rig, { resolveClusterId: () => clusterId("another token") });
    expect(wrong.code).toBe("wrong_cluster");
    rig.open({ clusterId: null, founders: null, restoreFrom: null });
  });

  test("can itself be backed up and restored", () => {
    const rig = new SnapshotRig(options);
    const again = snapshotOf(rig.open().projection);
    const next = new SnapshotRig({ ...options, restoreFrom: sourceOf(again.bytes) }).open();
    expect(next.projection.appliedIndex).toBe(logIndex(30 + 2 * RESTORE_STEP));
    expect(collectItems(next.projection)).toEqual(collectItems(foldOf(30)));
  });
});

describe("a restart with --restore", () => {
  const appliedIndex = logIndex(33 + RESTORE_STEP);
  const restored = () => {
    const rig = new SnapshotRig(options);
    rig.open();
    rig.append(3);
    rig.close();
    return rig;
  };

  test("rejects a different backup and leaves the data intact", () => {
    const rig = restored();
    const other = snapshotOf(foldOf(31), { clusterId: clusterId("old") });
    expect(startupError(rig, { restoreFrom: sourceOf(other.bytes) })).toMatchObject({
      code: "wrong_cluster",
      message: expect.stringContaining("restored from a backup other than sample"),
    });
    expect(rig.open().projection.appliedIndex).toBe(appliedIndex);
  });

  test("succeeds if the backup was deleted or emptied", () => {
    const gone = () => {
      throw new StartupError("data_unreadable", "--restore sample cannot be read: ENOENT");
    };
    for (const restoreFrom of [
      { path: "sample", size: gone, read: gone },
      sourceOf(new Uint8Array(0)),
    ]) {
      expect(restored().open({ restoreFrom }).projection.appliedIndex).toBe(appliedIndex);
    }
  });
});

describe("--restore", () => {
  test("rejects a corrupt backup and leaves the directory empty", () => {
    const rig = new SnapshotRig();
    for (const bytes of [
      backup.bytes.subarray(1),
      backup.bytes.subarray(0, -1),
      new Uint8Array(0),
    ]) {
      const error = startupError(rig, { restoreFrom: sourceOf(bytes) });
      expect(error.code).toBe("data_unreadable");
      expect(error.message).toContain("sample: damaged at byte");
      expect(error.message).toContain("--restore");
    }
    expect(rig.open(options).projection.appliedIndex).toBe(logIndex(30 + RESTORE_STEP));
  });

  test("rejects a directory that already contains data", () => {
    const rig = new SnapshotRig();
    rig.open();
    rig.append(1);
    rig.close();
    expect(startupError(rig)).toMatchObject({
      code: "bad_flag",
      message: expect.stringContaining("needs an empty --data directory"),
    });
    expect(rig.open().projection.stateHash).toBe(foldOf(1).stateHash);
  });
});

test("a restore completes or can be repeated after a power failure at any operation", () => {
  for (let operation = 0, isOver = false; !isOver; operation++) {
    const rig = new SnapshotRig(options);
    rig.dieAt(operation);
    isOver = rig.survives(() => rig.open());
    if (isOver) expect(operation).toBeGreaterThan(15);
    rig.disk.crash(randomFrom(operation).random);
    rig.disk.onOperation = () => null;
    const { identity, projection } = rig.open();
    expect(identity.restoredFrom).toBe(backup.info.checksum);
    expect(projection.appliedIndex).toBe(logIndex(30 + RESTORE_STEP));
    expect(collectItems(projection)).toEqual(collectItems(foldOf(30)));
    expect(rig.names.length).toBe(1);
  }
});

test("a start without --restore ignores the remains of an interrupted restore", () => {
  for (let operation = 0; operation < 20; operation++) {
    const rig = new SnapshotRig(options);
    rig.dieAt(operation);
    if (rig.survives(() => rig.open())) return;
    rig.disk.crash(randomFrom(operation).random);
    rig.disk.onOperation = () => null;
    const { identity, projection } = rig.open({ restoreFrom: null });
    if (identity.restoredFrom !== null) continue;
    expect(projection.size).toBe(0);
    expect(rig.names).toEqual([]);
  }
});
