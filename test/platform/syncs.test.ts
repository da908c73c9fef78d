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

test.if(hasPrograms({ strace: "strace" }))("each sync makes its system call", async () => {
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
