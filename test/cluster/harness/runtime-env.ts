/** Reads the settings with which a process started its runtime. It needs Linux. */
import { readFileSync } from "node:fs";

export const runtimeEnvOf = (pid: number): Record<string, string> =>
  Object.fromEntries(
    readFileSync(`/proc/${pid}/environ`, "utf8")
      .split("\0")
      .filter((entry) => /^(BUN_JSC_|UV_THREADPOOL_SIZE=)/.test(entry))
      .map((entry) => entry.split("=")),
  );
