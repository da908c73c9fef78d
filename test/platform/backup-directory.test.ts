import { expect, test } from "bun:test";
import { existsSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BackupDirectory } from "../../src/platform/backup-directory";

test("backups fail while the remembered mount point is an ordinary directory", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "balsa-mount-"));
  const [share, mountFile] = [join(folder.path, "share"), join(folder.path, "backup-mount")];
  const directory = new BackupDirectory(join(share, "balsa"), mountFile);
  writeFileSync(mountFile, share);
  await expect(directory.list("")).rejects.toThrow(`nothing is mounted at ${share}`);
  expect(existsSync(share)).toBe(false);
  rmSync(mountFile);
  expect(await directory.list("")).toEqual([]);
  expect(share).toStartWith(readFileSync(mountFile, "utf8"));

  // The mount point of an earlier location does not matter.
  writeFileSync(mountFile, `${share}-before`);
  expect(await directory.list("")).toEqual([]);
});
