/** `balsa restore` on a node that has already restored a backup. */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDirectory } from "../../../src/platform/files";
import { openRestore } from "../../../src/program/recovery/backups";
import { IDENTITY_FILE } from "../../../src/store/directory/identity";
import { isAnotherBackup } from "../../../src/store/directory/restore";
import { foldOf, snapshotOf } from "../../store/snapshots/snapshot-rig";

const root = mkdtempSync(join(tmpdir(), "balsa-repeated-"));
afterAll(() => rmSync(root, { recursive: true }));

const [restored, other] = [5, 50].map((entries) => snapshotOf(foldOf(entries)));
const dataDirectory = join(root, "data");
const directory = new DataDirectory(dataDirectory);
writeFileSync(directory.describe(IDENTITY_FILE), "");

/** Returns a directory whose latest backup has these bytes. */
function locationOf(name: string, bytes: Uint8Array): string {
  mkdirSync(join(root, name));
  writeFileSync(join(root, name, "balsa-aa-01-000001-20260301T000000Z-r8-i9.backup"), bytes);
  return join(root, name);
}

async function isRefused(restoreFile: string, mustRestore: boolean): Promise<boolean> {
  const config = { dataDirectory, mustRestore, restoreFile };
  await using backup = await openRestore(config, directory, () => {});
  return isAnotherBackup(backup ?? expect.unreachable(), restored.info.checksum);
}

test("only the command refuses a location with another latest backup", async () => {
  const location = locationOf("other", other.bytes);
  expect(await isRefused(location, true)).toBe(true);
  expect(await isRefused(location, false)).toBe(false);
});

test("the command can be repeated with the same backup, even if that is gone", async () => {
  expect(await isRefused(locationOf("same", restored.bytes), true)).toBe(false);
  // The URL is invalid, so it fails without a request.
  for (const gone of [join(root, "gone.backup"), "s3://bucket/../gone.backup"]) {
    expect(await isRefused(gone, true)).toBe(false);
  }
});
