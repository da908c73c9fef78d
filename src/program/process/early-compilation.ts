/**
 * Makes a node's runtime optimize code early. With JavaScriptCore's defaults, the code of a write
 * is slow for its first several hundred calls, which take a quiet cluster minutes or hours.
 */
import { readFileSync, realpathSync } from "node:fs";
import type { Inheritance } from "../cli/spawn";

/**
 * The runtime reads these only when it starts, so `balsa.sh` sets them too. They concern only the
 * compiler's middle tier. Starting the first tier earlier costs memory, and the last one CPU time.
 */
export const COMPILER_ENV = {
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "20",
  BUN_JSC_thresholdForOptimizeAfterLongWarmUp: "20",
  BUN_JSC_thresholdForOptimizeSoon: "20",
};
/** Multiplies the thresholds during startup, whose code would be compiled for a single use. */
const STARTUP_SCALE = 10;

const hasCompilerEnv = (): boolean =>
  Object.keys(COMPILER_ENV).every((name) => name in process.env);

/**
 * The binary has no launcher, so it executes itself again with `COMPILER_ENV`, under the same
 * process ID. That closes inherited descriptors such as the one of `--restore /dev/fd/9`, so it is
 * done only if there are none, and only Linux lists them.
 */
export function restartBinary({ descriptors }: Inheritance): void {
  if (!Bun.isStandaloneExecutable || hasCompilerEnv()) return;
  if (process.platform !== "linux" || descriptors.length > 0) return;
  try {
    // Unlike `process.argv`, this also works if the binary was passed to the dynamic loader.
    const command = readFileSync("/proc/self/cmdline", "utf8").split("\0").slice(0, -1);
    process.execve?.(findInvokedFile(command), command, { ...COMPILER_ENV, ...process.env });
  } catch {
    // An upgrade may just have removed the file. The node also works without the variables.
  }
}

/** Prefers the symbolic link that started this process, because the process is named after it. */
function findInvokedFile([name = ""]: readonly string[]): string {
  const file = Bun.which(name);
  return file !== null && realpathSync(file) === process.execPath ? file : process.execPath;
}

/** Postpones compilation until `resumeCompilation`. */
export function deferCompilation(): void {
  // `balsa.sh` falls back to the Bun on the PATH, which may lack this function.
  if (hasCompilerEnv()) Bun.unsafe.setJITPolicy?.(STARTUP_SCALE);
}

export const resumeCompilation = (): void => Bun.unsafe.setJITPolicy?.(1);
