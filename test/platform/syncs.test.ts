/**
 * Checks with strace that every kind of sync reaches the kernel. Other tests cannot notice a
 * missing one: they use a simulated disk, or kill a process, which leaves the page cache intact.
 */
import { expect, test } from "bun:test";
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../architecture/source";
import { hasPrograms } from "../support/requirements";
import { runProgram } from "../support/run-program";

const PROGRAM = `
  import { DataDirectory } from "./src/platform/files";
  const directory = new DataDirectory(process.argv[1]);
  directory.open("blocking", { create: true }).dataSync();
  const background = directory.open("background", { create: true });
  await new Promise((done) => background.startDataSync(done));
  directory.syncDirectory();`;

const hasStrace = hasPrograms({ strace: "strace" });

test.if(hasStrace)("each sync makes its system call", async () => {
  const parent = realpathSync(mkdtempSync(join(tmpdir(), "balsa-syncs-")));
  const data = join(parent, "data");
  try {
    const strace = ["strace", "-f", "-y", "-qq", "-e", "trace=fsync,fdatasync"];
    const command = [...strace, process.execPath, "-e", PROGRAM, data];
    const { exitCode, stderr } = await runProgram(command, { cwd: projectRoot });
    const calls = [...stderr.matchAll(/(f\w*sync)\(\d+<(.*?)>/g)];
    expect(calls.map(([, name, path]) => `${name} ${path}`)).toEqual([
      `fsync ${parent}`,
      `fdatasync ${data}/blocking`,
      `fdatasync ${data}/background`,
      `fsync ${data}`,
    ]);
    expect(exitCode).toBe(0);
  } finally {
    rmSync(parent, { recursive: true, force: true });
  }
});

const BACKUP_PROGRAM = `
  import { BackupDirectory } from "./src/platform/backup-directory";
  await new BackupDirectory(process.argv[1]).upload("backup", [new Uint8Array(10)]);`;

test.if(hasStrace)("a backup is synced before its rename, and its directory after it", async () => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "balsa-syncs-")));
  try {
    const strace = ["strace", "-f", "-y", "-qq", "-e", "trace=write,fsync,/^rename"];
    const command = [...strace, process.execPath, "-e", BACKUP_PROGRAM, folder];
    const { exitCode, stderr } = await runProgram(command, { cwd: projectRoot });
    const calls = stderr
      .split("\n")
      .filter((line) => line.includes(folder))
      .map((line) => {
        const name = line.match(/write|fsync|rename/)?.[0];
        return `${name} ${line.includes(`${folder}/backup.`) ? "partial file" : "directory"}`;
      });
    expect(calls).toEqual([
      "write partial file",
      "fsync partial file",
      "rename partial file",
      "fsync directory",
    ]);
    expect(exitCode).toBe(0);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
