/** Runs a command in a process group of its own, so that none of its children outlives it. */
import { closeSync, openSync } from "node:fs";

export interface Exit {
  /** As in a shell, it is 128 plus the signal's number if a signal killed the command. */
  readonly code: number;
  readonly isTimedOut: boolean;
}

export interface GroupOptions {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The file that receives stdout and stderr. */
  readonly logPath: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** How long processes may clean up between SIGTERM and SIGKILL. */
const GRACE_MS = 10_000;
const POLL_MS = 20;

/** Returns whether the group still had a process. */
function signalGroup(id: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-id, signal);
  } catch {
    return false;
  }
}

async function stopGroup(id: number): Promise<void> {
  signalGroup(id, "SIGTERM");
  // A test may have suspended a node.
  signalGroup(id, "SIGCONT");
  const deadlineMs = performance.now() + GRACE_MS;
  while (signalGroup(id, 0) && performance.now() < deadlineMs) await Bun.sleep(POLL_MS);
  signalGroup(id, "SIGKILL");
}

/** Stops the whole group when the command exits, times out or is aborted by `signal`. */
export async function runInGroup(command: readonly string[], options: GroupOptions): Promise<Exit> {
  const { cwd, env, logPath, signal, timeoutMs } = options;
  const log = openSync(logPath, "a");
  const child = Bun.spawn([...command], { cwd, env, detached: true, stdio: ["ignore", log, log] });
  closeSync(log);
  const { promise, resolve } = Promise.withResolvers<"exited" | "timedOut" | "aborted">();
  const timer = setTimeout(() => resolve("timedOut"), timeoutMs);
  const onAbort = () => resolve("aborted");
  signal.addEventListener("abort", onAbort);
  void child.exited.then(() => resolve("exited"));
  const cause = await promise;
  clearTimeout(timer);
  signal.removeEventListener("abort", onAbort);
  if (cause === "exited") signalGroup(child.pid, "SIGKILL");
  else await stopGroup(child.pid);
  return { code: await child.exited, isTimedOut: cause === "timedOut" };
}
