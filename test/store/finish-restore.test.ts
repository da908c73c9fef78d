/** Tests the entry that distinguishes two restores of one backup. */

import { describe, expect, test } from "bun:test";
import { decodeCommand, encodeCommand } from "../../src/codec/commands";
import { finalId, isProvisional, provisionalId } from "../../src/model/cluster-id";
import { OWNER_LEVEL } from "../../src/model/levels";
import {
  RESTORE_STEP,
  RESTORED_REVISION_MAX,
  restoredRevision,
} from "../../src/store/directory/restore";
import { KvProjection } from "../../src/store/kv/kv-projection";
import { loadSnapshot } from "../../src/store/snapshots/snapshot-loader";
import { AppliedLog } from "./kv/applied-log";
import { collectItems, foldOf, SnapshotRig, snapshotOf, sourceOf } from "./snapshots/snapshot-rig";

const FOUNDING_ID = "1234567890abcdef".repeat(2);
const PROVISIONAL_ID = provisionalId(FOUNDING_ID);
const [FIRST_ID, SECOND_ID] = ["a", "b"].map((digit) => finalId(PROVISIONAL_ID, digit.repeat(32)));
const NOW_MS = Date.UTC(2027, 0);
const backup = snapshotOf(foldOf(30)).bytes;

function restore() {
  const rig = new SnapshotRig({
    resolveClusterId: () => FOUNDING_ID,
    restoreFrom: sourceOf(backup),
  });
  const { projection } = rig.open();
  const log = new AppliedLog(projection);
  log.lastIndex = projection.appliedIndex;
  return { log, projection };
}
const finish = (clusterId, revision) => ({
  op: "finishRestore",
  idempotencyKey: null,
  clusterId,
  revision,
});
const reload = (projection, clusterId) =>
  loadSnapshot({
    file: sourceOf(snapshotOf(projection).bytes),
    expected: { clusterId },
    makeProjection: () => new KvProjection(),
  }).state;

test("a final id is not provisional", () => {
  expect([PROVISIONAL_ID, FIRST_ID].map(isProvisional)).toEqual([true, false]);
  expect(FIRST_ID).toHaveLength(32);
});

describe("finishRestore", () => {
  test("round-trips through the command encoding", () => {
    const command = finish(FIRST_ID, RESTORED_REVISION_MAX);
    expect(decodeCommand(encodeCommand(command))).toEqual(command);
  });

  test("sets the id and the revision, keeps the keys, and starts the history", () => {
    const { log, projection } = restore();
    expect(projection).toMatchObject({ isRestoring: true, level: OWNER_LEVEL });
    log.command(finish(FIRST_ID, 5e13));
    expect(projection).toMatchObject({ isRestoring: false, clusterId: FIRST_ID, revision: 5e13 });
    expect(collectItems(projection)).toEqual(collectItems(foldOf(30)));
    expect(log.set("a", "1").revision).toBe(5e13 + 1);
    expect(projection.changes.oldestRevision).toBe(5e13 + 1);
  });

  test("takes effect once, only after a restore, and never lowers the revision", () => {
    const { log, projection } = restore();
    const { revision } = projection;
    log.command(finish(FIRST_ID, 1));
    expect(log.command(finish(SECOND_ID, 5e13)).kind).toBe("refused");
    expect(projection).toMatchObject({ clusterId: FIRST_ID, revision });
    expect(new AppliedLog(new KvProjection()).command(finish(FIRST_ID, 5e13)).kind).toBe("refused");
  });

  test("separates the lease ids of two restores", () => {
    const [first, second] = [5e13, 6e13].map((revision) => {
      const { log } = restore();
      log.command(finish(FIRST_ID, revision));
      const grant = { op: "grant", idempotencyKey: null, lease: 0, ttlMs: 1000 };
      return [log.command(grant).lease, log.command(grant).lease];
    });
    expect(new Set([...first, ...second]).size).toBe(4);
  });

  test("is kept by snapshots, which another restore rejects", () => {
    const { log, projection } = restore();
    expect(reload(projection, FIRST_ID).isRestoring).toBe(true);
    log.command(finish(FIRST_ID, 5e13));
    log.set("a", "1");
    const { stateHash } = projection;
    expect(reload(projection, PROVISIONAL_ID)).toMatchObject({ clusterId: FIRST_ID, stateHash });
    expect(() => reload(projection, SECOND_ID)).toThrow("belongs to cluster");
  });
});

describe("the first revision of a restored cluster", () => {
  const nightly = { revision: RESTORE_STEP + 500, lastTimeMs: NOW_MS - 3_600_000 };

  test("grows by a million per second, whichever backup is restored", () => {
    const older = { revision: RESTORE_STEP + 100, lastTimeMs: NOW_MS - 86_400_000 };
    const first = restoredRevision(older, NOW_MS);
    expect(restoredRevision(older, NOW_MS + 1000)).toBe(first + 1e6);
    expect(restoredRevision(nightly, NOW_MS + 1000)).toBe(first + 1e6);
  });

  test("also grows for the backup of a cluster that was just restored", () => {
    const revision = restoredRevision(nightly, NOW_MS) + RESTORE_STEP;
    const fresh = { revision, lastTimeMs: NOW_MS };
    expect(restoredRevision(fresh, NOW_MS + 1000)).toBe(revision + 1e6);
    expect(restoredRevision(fresh, NOW_MS + 2000)).toBe(revision + 2e6);
  });

  test("stays in range with a wrong clock", () => {
    expect(restoredRevision(nightly, -1)).toBe(nightly.revision);
    expect(restoredRevision(nightly, Date.UTC(9000, 0))).toBe(RESTORED_REVISION_MAX);
  });
});
