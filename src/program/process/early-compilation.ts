/**
 * Makes a node's runtime optimize code early. With JavaScriptCore's defaults, the code of a write
 * is slow for its first several hundred calls, which take a quiet cluster minutes or hours.
 */
import type { Inheritance } from "../cli/spawn";

/**
 * The runtime reads these only when it starts, so `balsa.sh` sets them too. They leave out the last
 * tier of the compiler, which costs too much CPU time.
 */
export const COMPILER_ENV = {
  BUN_JSC_thresholdForJITAfterWarmUp: "150",
  BUN_JSC_thresholdForJITSoon: "30",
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
 * process ID. That closes inherited descriptors such as the one of `--restore <(…)`, so it is done
 * only if there are none, which only Linux can tell.
 */
export function restartBinary(args: readonly string[], { descriptors }: Inheritance): void {
  if (!Bun.isStandaloneExecutable || hasCompilerEnv()) return;
  if (process.platform !== "linux" || descriptors.length > 0) return;
  try {
    const environment = { ...COMPILER_ENV, ...process.env };
    process.execve?.(process.execPath, [process.argv0, ...args], environment);
  } catch {
    // An upgrade may just have removed the file. The node also works without the variables.
  }
}

/** Postpones compilation until `resumeCompilation`. */
export function deferCompilation(): void {
  // `balsa.sh` falls back to the Bun on the PATH, which may lack this function.
  if (hasCompilerEnv()) Bun.unsafe.setJITPolicy?.(STARTUP_SCALE);
}

export const resumeCompilation = (): void => Bun.unsafe.setJITPolicy?.(1);
