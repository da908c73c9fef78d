/** Restores and rehearses each kind of source: a backup, an image from Balsa and one from etcd. */
import { describe, expect, test } from "bun:test";
import { NO_ACCESS } from "../../../src/model/access";
import { importedId, provisionalId } from "../../../src/model/cluster-id";
import { NO_LEASE } from "../../../src/model/types";
import {
  isAnotherBackup,
  RESTORE_STEP,
  rehearseRestore,
} from "../../../src/store/directory/restore";
import { trackOpenFiles } from "../open-files";
import { about, foldOf, SnapshotRig, snapshotOf, sourceOf } from "../snapshots/snapshot-rig";

const NEW_ID = "c".repeat(32);
const IMAGE_CHECKSUM = 77;

/** A file of 100 bytes whose image has one key, written at revisions 1 to 3. */
function imageSource(timeMs: number | null) {
  const versions = [1, 2, 3].map((at) => ({
    key: "key",
    value: Uint8Array.of(at),
    createRevision: 1,
    modRevision: at,
    version: at,
    lease: NO_LEASE,
  }));
  const asImage = () => ({
    readBytes: 0,
    checksum: () => IMAGE_CHECKSUM,
    warn: () => expect.unreachable(),
    *open() {
      for (this.readBytes of [40, 80]) yield;
      const { access } = NO_ACCESS;
      return { compactedRevision: 1, leases: [], access, timeMs, versions: () => versions };
    },
  });
  return { ...sourceOf(new Uint8Array(100)), asImage };
}

const old = foldOf(30);
const backup = snapshotOf(old);
const IMAGE = { checksum: IMAGE_CHECKSUM, contents: { clusterId: null, revision: 3, keys: 1 } };

describe.each([
  {
    name: "a backup",
    source: sourceOf(backup.bytes),
    checksum: backup.info.checksum,
    contents: { clusterId: about.clusterId, revision: old.revision, keys: old.size },
    isMove: false,
  },
  { name: "an image from Balsa", source: imageSource(0), ...IMAGE, isMove: false },
  { name: "an image from etcd", source: imageSource(null), ...IMAGE, isMove: true },
])("$name", ({ checksum, contents, isMove, source }) => {
  test("is restored, with its revision and history only if etcd wrote it", () => {
    const rig = new SnapshotRig({ restoreFrom: source, resolveClusterId: () => NEW_ID });
    const files = trackOpenFiles(rig.disk);
    const revision = contents.revision + (isMove ? 0 : RESTORE_STEP);
    const clusterId = isMove ? importedId(NEW_ID) : provisionalId(NEW_ID);
    for (let start = 0; start < 2; start++) {
      const { identity, projection } = rig.open();
      expect(identity).toMatchObject({ clusterId, restoredFrom: checksum });
      expect(projection).toMatchObject({ clusterId, revision, size: contents.keys });
      expect(projection.compactedRevision).toBe(isMove ? 1 : revision);
      rig.close();
      expect([files.names(), files.misuses]).toEqual([[], []]);
    }
  });

  test("is rehearsed with a progress that rises to its size", () => {
    const steps = rehearseRestore(source);
    const progress: number[] = [];
    let step = steps.next();
    for (; !step.done; step = steps.next()) progress.push(step.value);
    expect(step.value).toEqual({ ...contents, hasAuthentication: false });
    expect(progress).toEqual(progress.toSorted((a, b) => a - b));
    expect(progress[0]).toBeLessThan(source.size());
    expect(progress.at(-1)).toBe(source.size());
  });

  test("is recognized by its checksum", () => {
    expect(isAnotherBackup(source, checksum)).toBe(false);
    expect(isAnotherBackup(source, checksum + 1)).toBe(true);
  });
});

test("a backup that cannot be read is rejected with the cause", () => {
  const read = () => {
    throw new Error("denied");
  };
  const restoreFrom = { ...sourceOf(backup.bytes), read };
  const rig = new SnapshotRig({ restoreFrom, resolveClusterId: () => NEW_ID });
  expect(() => rig.open()).toThrow("cannot be read: Error: denied");
  expect(rig.names).toEqual([]);
});
