/** The settings of a node that the runtime reads only when it starts. `balsa.sh` sets them too. */
import { readFileSync, realpathSync } from "node:fs";
import type { Inheritance } from "../cli/spawn";
import { COMPILER_ENV } from "./early-compilation";

export const RUNTIME_ENV = {
  ...COMPILER_ENV,
  /**
   * A sync of the log must not wait for a thread. By default there is only one for each core, and
   * eight other slow jobs can hold one each: syncs of the hard state, the journal, the reserve,
   * a new and a received snapshot; the removal of a file; hashing and checking a password.
   */
  UV_THREADPOOL_SIZE: "9",
};

/**
 * The binary has no launcher, so it executes itself again with `RUNTIME_ENV`, under the same
 * process ID. That closes inherited descriptors such as the one of `--restore /dev/fd/9`, so it is
 * done only if there are none, and only Linux lists them.
 */
export function restartBinary({ descriptors }: Inheritance): void {
  const isSet = Object.keys(RUNTIME_ENV).every((name) => name in process.env);
  if (!Bun.isStandaloneExecutable || isSet) return;
  if (process.platform !== "linux" || descriptors.length > 0) return;
  try {
    // Unlike `process.argv`, this also works if the binary was passed to the dynamic loader.
    const command = readFileSync("/proc/self/cmdline", "utf8").split("\0").slice(0, -1);
    process.execve?.(findInvokedFile(command), command, { ...RUNTIME_ENV, ...process.env });
  } catch {
    // An upgrade may just have removed the file. The node also works without the variables.
  }
}

/** Prefers the symbolic link that started this process, because the process is named after it. */
function findInvokedFile([name = ""]: readonly string[]): string {
  const file = Bun.which(name);
  return file !== null && realpathSync(file) === process.execPath ? file : process.execPath;
}
