/** When a waiting founder opens its backup again, and which file it hands to the restore. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDirectory } from "../../../src/platform/files";
import { RECHECK_MS } from "../../../src/program/founding/earlier-cluster";
import { FounderBackup } from "../../../src/program/founding/founder-backup";
import { openRestore } from "../../../src/program/recovery/backups";
import { foldOf, SnapshotRig, snapshotOf } from "../../store/snapshots/snapshot-rig";
import { FakeClock } from "../../support/fake-clock";

const root = mkdtempSync(join(tmpdir(), "balsa-founder-"));
afterAll(() => rmSync(root, { recursive: true }));
const [OLD, NEW] = [5, 30].map((entries) => snapshotOf(foldOf(entries)).bytes);

function founder(failsFast = false) {
  const path = mkdtempSync(join(root, "backups-"));
  const config = { dataDirectory: root, mustRestore: false, restoreFile: path };
  const open = () => openRestore(config, new DataDirectory(root), () => {});
  const clock = new FakeClock();
  const backup = new FounderBackup({ clock, environment: {}, failsFast, open, path });
  const store = (at: number, bytes: Uint8Array) => {
    const name = `balsa-${"a".repeat(16)}-01-00000${at}-2020010${at}T000000Z-r${at}-i${at}.backup`;
    writeFileSync(join(path, name), bytes);
    return join(path, name);
  };
  const offer = () => {
    clock.advance(RECHECK_MS);
    return backup.offer();
  };
  const restore = (checksum: number) => {
    const restoreFrom = backup.release(checksum);
    return new SnapshotRig({ restoreFrom, resolveClusterId: () => "c".repeat(32) }).open();
  };
  return { offer, restore, store };
}

test("a founder follows the files that are copied to it, and opens each only once", async () => {
  const { offer, store } = founder();
  expect((await offer()).reason).toContain("has no scheduled backups");
  store(1, OLD);
  const first = await offer();
  expect(await offer()).toBe(first);
  store(2, NEW.subarray(0, -9));
  expect((await offer()).reason).toContain("not a valid backup");
  const path = store(2, NEW);
  expect(await offer()).toMatchObject({ kind: "opened", path });
});

test("`balsa restore` fails at once, but survives a later copy in progress", async () => {
  const { offer, store } = founder(true);
  await expect(offer()).rejects.toMatchObject({ code: "data_unreadable" });
  store(1, OLD);
  await offer();
  store(2, NEW.subarray(0, -9));
  expect((await offer()).kind).toBe("unreadable");
});

test("the pledged file is restored, even if it is deleted and a newer one appears", async () => {
  const { offer, restore, store } = founder();
  store(1, OLD);
  const { checksum, path } = await offer();
  rmSync(path);
  store(2, NEW);
  expect(restore(checksum).projection.size).toBe(foldOf(5).size);
});

test("a file that is overwritten after the pledge is not restored", async () => {
  const { offer, restore, store } = founder();
  store(1, OLD);
  const { checksum } = await offer();
  store(1, NEW);
  expect(() => restore(checksum)).toThrow("has changed since the founders agreed on it");
});
