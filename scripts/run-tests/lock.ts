/** Keeps two runs from sharing logs, builds and ports. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

function isRunning(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/**
 * Holds the lock file at `path` until this process exits, and returns null. If another process
 * holds it, returns a message for the user. The lock of a killed process is taken over.
 */
export function tryLock(path: string): string | null {
  mkdirSync(dirname(path), { recursive: true });
  try {
    writeFileSync(path, `${process.pid}`, { flag: "wx" });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    const holder = Number(readFileSync(path, "utf8"));
    if (holder !== process.pid && isRunning(holder)) {
      return `another run is in progress as process ${holder}; if it is not, delete ${path}`;
    }
    writeFileSync(path, `${process.pid}`);
  }
  process.on("exit", () => rmSync(path, { force: true }));
  return null;
}
