/** Reads the settings with which a process started its JavaScript engine. It needs Linux. */
import { readFileSync } from "node:fs";

export const compilerEnvOf = (pid: number): Record<string, string> =>
  Object.fromEntries(
    readFileSync(`/proc/${pid}/environ`, "utf8")
      .split("\0")
      .filter((entry) => entry.startsWith("BUN_JSC_"))
      .map((entry) => entry.split("=")),
  );
